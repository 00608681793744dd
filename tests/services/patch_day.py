"""patch_day.py ROOT CGROUP OLD whole|short: three machines with systemd are upgraded from the program
OLD by apt and needrestart. Then each is rebooted, while the first name server is silent.

The services keep the drop-in of OLD's guide, except on host3. The short form treats only host1,
has long timeouts, and limits no time."""

import contextlib
import os
import shutil
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable

from name_servers import ADDRESSES, NameServer
from packaged import PATIENCE_S, UNITS, Machine, Release, machine_of, prepare
from unit import becomes

IMAGE, CGROUP = map(Path, sys.argv[1:3])
OLD, NEW = Release(sys.argv[3]), Release(os.environ["QUORUMFS"])
IS_WHOLE = sys.argv[4] == "whole"
SHARED = IMAGE / "srv/shared"
HOSTS = ("host1", "host2", "host3")
TREATED = HOSTS if IS_WHOLE else HOSTS[:1]
JOBS = "/usr/local/bin/patch_day_jobs.sh"
ELECTION_S = 3  # as quorumfs-troubleshooting(7) promises


def configure(machine: Machine) -> None:
    drop_in = (NEW if machine.root.name == "host3" else OLD).drop_in
    for name, command in {
        "web": "quorumfs announce --ttl 60s /mnt/q/web/%H up -- sleep infinity",
        "reloader": "quorumfs watch --latest /mnt/q/nginx -- systemctl reload nginx",
        "echos": f"{JOBS} echos",
        "watcher": f"{JOBS} watch",
    }.items():
        machine.add_service(name, drop_in, f"ExecStart={command}")
    machine.add_service("slow", "", f"RemainAfterExit=yes\nExecStart=true\nExecStop={JOBS} slow")
    machine.write(f"{UNITS}/nginx.service.d/override.conf", drop_in)
    machine.write("/etc/nginx/conf.d/tree.conf", "include /mnt/q/nginx/site.conf;\n")
    machine.write("/etc/cron.d/night", f"@reboot root {JOBS} cron >/dev/null 2>&1\n")
    machine.write("/etc/needrestart/conf.d/automatic.conf", "$nrconf{restart} = 'a';\n")
    machine.write("/etc/resolv.conf", "".join(f"nameserver {a}\n" for a in ADDRESSES))
    if not IS_WHOLE:
        patient = "[Service]\nEnvironment=QUORUMFS_TIMEOUT=60s\n"
        machine.write(f"{UNITS}/quorumfs@q.service.d/patient.conf", patient)
    machine.boot()
    machine.run(f"dpkg -i /srv/{'old' if machine.root.name in TREATED else 'new'}.deb")


def site_of(machine: Machine) -> str:
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as client:
        client.settimeout(PATIENCE_S)
        client.connect(str(Path("/proc", str(machine.pid), "root", "run/site")))
        client.sendall(b"GET / HTTP/1.0\r\n\r\n")
        return client.makefile().read().rpartition("\n")[2]
    return ""


def echos_of(host: str) -> list[list[str]]:
    """When each one began and ended, and its status."""
    return [line.split() for line in (SHARED / f"echos.{host}").read_text().split("\n")[:-1]]


class Day:
    def __init__(self, machines: dict[str, Machine]) -> None:
        self.machines = machines
        self.first = machines["host1"]

    def on_all(self, work: Callable[[Machine], object]) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(work, self.machines.values()))

    def begin(self) -> None:
        self.on_all(configure)
        members = ",".join(f"{n}={host}.test:740{n}" for n, host in enumerate(HOSTS, 1))
        for n, machine in enumerate(self.machines.values(), 1):
            options = f"--id {n} --cluster {members} --key /srv/shared/key"
            # The cluster is one of the old release, also where that is upgraded already.
            machine.run("dpkg -x /srv/old.deb /opt/old && mkdir /var/lib/quorumfs")
            machine.run(f"/opt/old/usr/bin/quorumfs init /var/lib/quorumfs/q {options}")
        self.on_all(lambda m: m.run("systemctl enable --now quorumfs@q && quorumfs status --wait"))
        if not IS_WHOLE:
            self.first.run("quorumfs config set session-ttl 60s")
        self.first.run("cd /mnt/q && mkdir nginx news echos web")
        self.first.run("cd /mnt/q && touch nginx/site.conf night.lock")
        services = "nginx web reloader echos watcher slow cron"
        self.on_all(lambda m: m.run(f"systemctl enable --now {services}"))
        self.check("morning")

    def check(self, news: str) -> None:
        """All services work, and all watchers hear of a change."""
        self.on_all(lambda m: m.wait_for("grep established /run/heard"))
        self.on_all(lambda m: m.run("systemctl is-system-running --wait && quorumfs status --wait"))
        site = f"server {{ listen unix:/run/site; return 200 {news}; }}"
        self.first.run(f"echo '{site}' >/mnt/q/nginx/site.conf && echo >/mnt/q/news/{news}")
        now = time.time()
        for host, machine in self.machines.items():
            machine.wait_for(f"grep -x {news} /run/heard && grep up /mnt/q/web/{host}")
            assert becomes(lambda: site_of(machine) == news, PATIENCE_S, 0.1), f"nginx of {host}"
            assert becomes(lambda: any(float(e[0]) > now for e in echos_of(host)), PATIENCE_S, 0.1)
            echos = echos_of(host)
            assert {status for _, _, status in echos} == {"0"}, f"an echo has failed on {host}"
            stored = set(self.first.run(f"cat /mnt/q/echos/{host}").split())
            assert {began for began, _, _ in echos} <= stored, f"an echo of {host} is lost"
        assert not (SHARED / "overlaps").exists(), "a lock has had two holders"

    def treat(self, host: str, event: Callable[[Machine], None]) -> None:
        """The event meets a job that holds the lock, for which the other machines wait."""
        (SHARED / "next").write_text(host)
        (SHARED / "next").rename(SHARED / "chosen")
        waiters = "grep -c night.lock.*waits /mnt/q/.quorum/holders"
        self.first.wait_for(f"[ $({waiters}) = 2 ] && grep {host} /srv/shared/holder")
        start = time.time()
        event(self.machines[host])
        self.check(f"{event.__name__}-{host}")
        echos = [echo for other in HOSTS if other != host for echo in echos_of(other)]
        wait = max(float(end) - float(began) for began, end, _ in echos if float(began) > start)
        took = time.time() - start
        print(f"{event.__name__} of {host}: {took:.0f} s, others waited {wait:.1f} s", flush=True)
        assert not IS_WHOLE or wait < ELECTION_S, "the majority has waited"


def upgrade(machine: Machine) -> None:
    daemon = machine.daemon()
    said = machine.run("DEBIAN_FRONTEND=noninteractive apt-get install -y /srv/new.deb 2>&1")
    restarted = said.partition("systemctl restart")[2].partition("\n")[0].split()
    assert {"quorumfs@q.service", "web.service"} <= set(restarted), said
    assert machine.daemon() != daemon
    machine.run("journalctl --sync && journalctl -t quorumfs | grep 'took over the mount'")


def main() -> None:
    name_servers = [NameServer(address) for address in ADDRESSES]
    prepare(IMAGE, OLD, NEW)
    shutil.copy(Path(__file__).with_name("patch_day_jobs.sh"), IMAGE / "usr/local/bin")
    for name in ("chosen", *(f"echos.{host}" for host in HOSTS)):
        (SHARED / name).touch()
    with contextlib.ExitStack() as stack:
        day = Day({host: stack.enter_context(machine_of(IMAGE, CGROUP, host)) for host in HOSTS})
        day.begin()
        for host in TREATED:
            day.treat(host, upgrade)
        name_servers[0].is_silent = True
        for host in TREATED:
            day.treat(host, Machine.reboot)
        assert name_servers[0].ignored, "nobody has asked the silent name server"


if __name__ == "__main__":
    main()
