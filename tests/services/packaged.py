"""Machines that get quorumfs as a Debian package, and that can be rebooted."""

import contextlib
import re
import shutil
import subprocess
from pathlib import Path
from typing import Iterator

from container import EXAMPLES, Container
from unit import becomes

UNITS = "/etc/systemd/system"
PATIENCE_S = 120


class Release:
    """A program of this source tree, or one of lib/release.sh, which has its source beside it."""

    def __init__(self, program: str) -> None:
        self.program = program
        beside = Path(program).parent.parent / "source"
        self.source = beside if beside.is_dir() else EXAMPLES / ".."
        guide = (self.source / "fs/manual/guide.md").read_text()
        self.drop_in = str(re.findall(r"```text\n(\[Unit\].*?)```", guide, re.S)[0])

    def pack(self, package: Path, version: int) -> None:
        """Unlike cpack's package, this one needs no libraries from a mirror."""
        top = package.with_suffix("")
        shutil.copytree(self.source / "examples/systemd", top / "usr/lib/systemd/system")
        (top / "usr/bin").mkdir()
        shutil.copy(self.program, top / "usr/bin/quorumfs")
        (top / "DEBIAN").mkdir()
        (top / "DEBIAN/control").write_text(
            f"Package: quorumfs\nVersion: {version}\nArchitecture: all\n"
            "Maintainer: nobody\nDescription: program and units\n"
        )
        script = re.findall(r"/(\w+\.sh) ", (self.source / "fs/package/deb.cmake").read_text())[0]
        for name in ("postinst", "postrm"):
            shutil.copy(self.source / "fs/package" / script, top / "DEBIAN" / name)
        subprocess.run(["chmod", "-R", "755", top / "DEBIAN"], check=True)
        subprocess.run(["dpkg-deb", "-Znone", "--build", top, package], check=True)


class Machine(Container):
    def wait_for(self, command: str) -> None:
        assert becomes(lambda: self.ask(command), PATIENCE_S, 0.2), f"{self.root.name}: {command}"

    def add_service(self, name: str, unit: str, service: str) -> None:
        install = "[Install]\nWantedBy=multi-user.target\n"
        self.write(f"{UNITS}/{name}.service", f"{unit}\n[Service]\n{service}\n{install}")

    def add_path_unit(self) -> None:
        """Adds config-reload@NAME.path, a user's unit that reloads a service."""
        for unit in Path(__file__).parent.glob("config-reload@.*"):
            self.write(f"{UNITS}/{unit.name}", unit.read_text())

    def daemon(self) -> int:
        return int(self.run("systemctl show -P MainPID quorumfs@q"))

    def is_off(self) -> bool:
        return "populated 0" in (self.cgroup / "cgroup.events").read_text()

    def reboot(self) -> None:
        self.shut_down()
        assert becomes(self.is_off, PATIENCE_S)
        self.power_on()


def prepare(image: Path, old: Release, new: Release) -> None:
    """Puts /srv/old.deb and /srv/new.deb into the system, and disables what would share a port."""
    for version, (name, release) in enumerate((("old", old), ("new", new))):
        Container(image, Path()).install(release.program)
        release.pack(image / f"srv/{name}.deb", version)
    for name in ("ssh", "postfix", "nginx", "cron", "e2scrub_reap"):
        (image / f"etc/systemd/system/multi-user.target.wants/{name}.service").unlink(True)
    (image / "etc/nginx/sites-enabled/default").unlink()
    (image / "usr/sbin/policy-rc.d").unlink()
    (image / "srv/shared").mkdir()


@contextlib.contextmanager
def machine_of(image: Path, cgroup: Path, name: str) -> Iterator[Machine]:
    """A machine with a copy of the system. All of them have the same /srv/shared."""
    root = image.with_name(name)
    root.mkdir()
    cgroup.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", root], check=True)
    machine = Machine(root, cgroup / name)
    try:
        subprocess.run(["cp", "-a", f"{image}/.", root], check=True)
        subprocess.run(["mount", "--bind", image / "srv/shared", root / "srv/shared"], check=True)
        machine.write("/etc/hostname", f"{name}\n")
        machine.write("/etc/hosts", f"127.0.0.1 localhost {name}\n")
        yield machine
    except (AssertionError, subprocess.SubprocessError):
        subprocess.run(["journalctl", "-D", root / "var/log/journal", "-n", "300"])
        raise
    finally:
        machine.kill()
        subprocess.run(["umount", "-l", root], check=True)
