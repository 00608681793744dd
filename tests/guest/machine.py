"""A qemu guest with the system of debian.sh, its own disk, and a root shell on a serial line."""

import re
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

DEADLINE_SECONDS = 600
KERNEL_OPTIONS = (
    "root=/dev/vda rw console=ttyS0 quiet panic=-1 net.ifnames=0 no_timer_check tsc=reliable"
    " norandmaps nokaslr mitigations=off cryptomgr.notests init_on_alloc=0 nowatchdog audit=0"
)
# Under emulation these would take much of the time of a boot.
UNUSED_UNITS = """timers.target getty.target systemd-udevd systemd-udev-trigger systemd-logind
    e2scrub_reap modprobe@configfs modprobe@dm_mod modprobe@drm modprobe@efi_pstore modprobe@loop
    dev-hugepages.mount dev-mqueue.mount sys-kernel-debug.mount sys-kernel-tracing.mount""".split()
SHELL_UNIT = """[Unit]
After=ssh.service
[Service]
Environment=HOME=/root
WorkingDirectory=/root
IgnoreSIGPIPE=no
ExecStart=sh -c 'exec <>/dev/ttyS1 >&0; stty raw -echo; echo "<status 0>"; cat | bash 2>&1 | cat'
"""
NETWORK_UNIT = """[Unit]
Before=network-online.target
[Service]
Type=oneshot
ExecStart=ip address add 10.77.0.{number}/24 dev eth0
ExecStart=ip link set eth0 up
"""


def call(*command: str | Path) -> None:
    subprocess.run(command, check=True)


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.2)


class Machine:
    def __init__(self, number: int, system: Path) -> None:
        self.number, self.name, self.system = number, f"host{number}", system
        self.disk, self.output = f"{self.name}.img", Path(f"{self.name}.out")
        self.command, self.offset = "", 0

    def create(self, package: Path, ssh_key: Path, bridge: str) -> None:
        """Makes the disk and the network port."""
        call("ip", "tuntap", "add", self.name, "mode", "tap")
        call("ip", "link", "set", self.name, "master", bridge, "up")
        call("cp", "--sparse=always", self.system / "root.img", self.disk)
        root, hosts = Path("disk"), "".join(f"10.77.0.{n} host{n}\n" for n in (1, 2, 3))
        call("mount", "--mkdir", "-o", "loop", self.disk, root)
        call("cp", package, root / "root/quorumfs.deb")
        call("install", "-Dm600", ssh_key, root / "root/.ssh/id_ed25519")
        for path, text in {
            "etc/hostname": self.name,
            "etc/hosts": f"127.0.0.1 localhost\n{hosts}",
            "etc/resolv.conf": "",
            "etc/systemd/system/shell.service": SHELL_UNIT,
            "etc/systemd/system/address.service": NETWORK_UNIT.format(number=self.number),
            "root/.ssh/authorized_keys": ssh_key.with_suffix(".pub").read_text(),
            "root/.ssh/config": "StrictHostKeyChecking accept-new\nLogLevel error\n",
        }.items():
            (root / path).write_text(text)
        systemctl = ["systemctl", "--quiet", f"--root={root}"]
        call(*systemctl, "add-wants", "multi-user.target", "shell", "address")
        call(*systemctl, "mask", *UNUSED_UNITS)
        call("umount", root)

    def boot(self) -> None:
        """finish() waits for the shell. qemu ends with this process at the latest."""
        qemu = f"""setsid setpriv --pdeathsig KILL qemu-system-x86_64 -accel tcg
            -cpu Westmere,+rdrand -m 512M -nodefaults -display none -no-reboot
            -serial file:{self.name}.console -serial stdio
            -monitor unix:{self.name}.monitor,server=on,wait=off
            -drive if=virtio,format=raw,file={self.disk}
            -netdev tap,id=net,ifname={self.name},script=no,downscript=no
            -device virtio-net,netdev=net,romfile=,mac=52:54:00:00:00:0{self.number}""".split()
        qemu += ["-kernel", f"{self.system}/vmlinuz", "-initrd", f"{self.system}/initrd.img"]
        with self.output.open("w") as output:
            self.qemu = subprocess.Popen(
                [*qemu, "-append", KERNEL_OPTIONS], stdin=subprocess.PIPE, stdout=output, text=True
            )
        self.command, self.offset = "(boot)", 0

    def monitor(self, command: str) -> None:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(DEADLINE_SECONDS)
            connection.connect(f"{self.name}.monitor")
            connection.sendall(f"{command}\ninfo status\n".encode())
            assert any("VM status" in line for line in connection.makefile()), "qemu has ended"

    def start(self, command: str) -> None:
        assert self.qemu.stdin
        self.command = command
        self.qemu.stdin.write(f'{{ {command}\n}} </dev/null; echo "<status $?>"\n')
        self.qemu.stdin.flush()

    def printed(self) -> str:
        return self.output.read_bytes()[self.offset :].decode()

    def finish(self) -> tuple[int, str]:
        """Waits for the command, and returns its exit status and output."""
        end = re.compile(r"(?s)(.*?)<status (\d+)>\n")
        wait_until(
            f"{self.name}: {self.command}",
            lambda: end.match(self.printed()) or self.qemu.poll() is not None,
        )
        found = end.match(self.printed())
        assert found, f"{self.name} has ended:\n{Path(f'{self.name}.console').read_text()}"
        self.offset += len(found[0].encode())
        print(f"{time.strftime('%X')} {self.name}# {self.command}\n{found[0]}", end="", flush=True)
        return int(found[2]), found[1]

    def attempt(self, command: str) -> tuple[int, str]:
        self.start(command)
        return self.finish()

    def run(self, command: str) -> str:
        status, output = self.attempt(command)
        assert status == 0, f"{self.name}: status {status} of {command}"
        return output.strip()

    def until(self, command: str) -> None:
        self.run(f"until {command}; do sleep 1; done")
