"""The system of container.sh, with the program under test installed in it."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from unit import becomes

EXAMPLES = Path(__file__).parent / "../../examples"


class Container:
    """It shares the network of the test, and has all other namespaces for itself."""

    def __init__(self, root: Path, cgroup: Path) -> None:
        self.root, self.cgroup = root, cgroup
        self.unshare: subprocess.Popen[bytes] | None = None
        self.pid = 0

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def install(self, program: str) -> None:
        libraries = subprocess.check_output(["ldd", program], text=True)
        for library in map(Path, re.findall(r"=> (/\S+)", libraries)):
            if not any(self.root.glob(f"usr/lib/*/{library.name}")):
                shutil.copy(library, self.root / "usr/lib")
        shutil.copy(program, self.root / "usr/bin/quorumfs")
        shutil.copy(EXAMPLES / "systemd/quorumfs-follow@.service", self.root / "lib/systemd/system")
        self.write("/etc/hostname", "web7\n")
        self.write("/etc/hosts", "127.0.0.1 localhost web7\n")
        self.write("/etc/resolv.conf", "")
        for timer in self.root.glob("etc/systemd/system/timers.target.wants/*"):
            timer.unlink()

    def enter_cgroup(self) -> None:
        (self.cgroup / "cgroup.procs").write_text(str(os.getpid()))

    def power_on(self) -> None:
        namespaces = ["--mount", "--uts", "--ipc", "--pid", "--cgroup", "--kill-child"]
        script = str(Path(__file__).parent / "container.sh")
        self.cgroup.mkdir(exist_ok=True)
        self.unshare = subprocess.Popen(
            ["unshare", *namespaces, script, "init", str(self.root)],
            stdin=subprocess.DEVNULL,
            preexec_fn=self.enter_cgroup,
        )
        assert becomes(self.runs_systemd, 120), "systemd does not start"
        assert becomes(lambda: self.ask("systemctl show -P Version"), 120, 0.3)

    def boot(self) -> None:
        self.power_on()
        assert self.ask("systemctl is-system-running --wait"), self.run("systemctl --failed")

    def runs_systemd(self) -> bool:
        """Before that, a command would still see the files of this machine."""
        assert self.unshare and self.unshare.poll() is None, "the container has ended"
        command = ["pgrep", "-x", "-P", str(self.unshare.pid), "systemd"]
        self.pid = int(subprocess.run(command, capture_output=True).stdout or 0)
        return self.pid != 0

    def shut_down(self) -> None:
        assert self.unshare
        os.kill(self.pid, signal.SIGRTMIN + 4)
        self.unshare.wait(300)

    def kill(self) -> None:
        if self.unshare:
            self.unshare.kill()
            self.unshare.wait()

    def call(self, command: str) -> subprocess.CompletedProcess[str]:
        assert self.pid
        return subprocess.run(
            ["nsenter", "--all", "--target", str(self.pid), "sh", "-c", command],
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=200,
        )

    def ask(self, command: str) -> bool:
        return self.call(command).returncode == 0

    def run(self, command: str) -> str:
        ran = self.call(command)
        assert ran.returncode == 0, f"{command}: {ran.stdout}{ran.stderr}"
        return ran.stdout
