"""locks_judge.py ROOT CGROUP: restarts and kills three members in turn, while each runs jobs under
flock(1) and a candidate under `quorumfs lock`. A lock of the local kernel is the judge."""

import sys
from pathlib import Path

from boot_judge import install, wait_for
from container import Container

MEMBERS = "qbc"
JOBS = """#!/bin/sh
until [ -e /run/stop ]; do
    flock "/mnt/$1/deploy.lock" sh -c 'flock -n /run/judge sleep 0.5; echo $? >>/run/jobs'
done
"""


def restart(system: Container, name: str, command: str) -> None:
    pid = f"systemctl show -P MainPID quorumfs@{name}"
    before = system.run(pid).strip()
    system.run(f"systemctl {command} quorumfs@{name}")
    wait_for(system, f"[ $({pid}) != {before} ] && flock /mnt/{name}/probe true")
    jobs = system.run("wc -l </run/jobs").strip()
    wait_for(system, f"[ $(wc -l </run/jobs) -gt {jobs} ]")


def judge(system: Container) -> None:
    system.write("/usr/local/bin/run-jobs", JOBS, 0o755)
    for name in MEMBERS:
        leads = f"sh -c 'echo {name} >>/run/leaders; exec sleep infinity'"
        system.run(f"systemd-run /usr/local/bin/run-jobs {name}")
        system.run(f"systemd-run quorumfs lock /mnt/{name}/.quorum/locks/db -- {leads}")
    wait_for(system, "[ -s /run/leaders ] && [ -s /run/jobs ]")
    for command in ["restart", "kill --kill-who=main -s KILL"] * 2:
        for name in MEMBERS:
            restart(system, name, command)
    system.run("touch /run/stop")
    wait_for(system, "! grep deploy.lock /mnt/q/.quorum/holders")
    assert set(system.run("cat /run/jobs").split()) == {"0"}, "two jobs have run at once"
    leaders = system.run("cat /run/leaders").split()
    assert len(leaders) == 1, f"the leader has changed: {leaders}"
    system.run(f"systemctl stop quorumfs@{leaders[0]}")
    wait_for(system, "[ $(wc -l </run/leaders) = 2 ]")
    wait_for(system, "journalctl -t quorumfs | grep 'the stop breaks the lock .db'")


def main() -> None:
    system = Container(Path(sys.argv[1]), Path(sys.argv[2]))
    try:
        install(system)
        judge(system)
    except AssertionError:
        print(system.call("journalctl -n 60").stdout)
        raise
    finally:
        system.kill()


if __name__ == "__main__":
    main()
