"""path_units_judge.py ROOT CGROUP MILLISECONDS: do path units hear of files that are made beside them?

systemd looks for a file as soon as it gets IN_CREATE, which is before the commit. If it does not
find the file, it waits for the next IN_CREATE. The units watch the member q, and the member b
stands for another machine. A commit has to take MILLISECONDS at least."""

import itertools
import os
import shlex
import shutil
import statistics
import sys
from pathlib import Path

from container import EXAMPLES
from packaged import UNITS, Machine
from unit import becomes

CONDITIONS = (
    "PathExists={}/go",
    "PathExistsGlob={}/g*",
    "DirectoryNotEmpty={}",
    "PathChanged={}/go",
)
SLOW_COMMAND = "{ sleep 0.2; echo slow; }"
WRITERS = ("date >go", "echo >go", "touch go", f"{SLOW_COMMAND} >go")
ROUNDS = 3
PATIENCE_S = 30

CONFIG = "/mnt/q/app/config"
RELOADS = "/run/reloads"  # each reload of the service `app` adds the content that it has found
IS_WAITING = "[ $(systemctl show -P SubState config-reload@app.path) = waiting ]"


def install(machine: Machine) -> None:
    machine.install(os.environ["QUORUMFS"])
    shutil.copytree(EXAMPLES / "systemd", machine.root / "lib/systemd/system", dirs_exist_ok=True)
    for name in ("ssh", "postfix", "nginx", "cron", "e2scrub_reap"):
        (machine.root / f"etc/systemd/system/multi-user.target.wants/{name}.service").unlink(True)
    machine.write(
        f"{UNITS}/quorumfs@.service.d/a.conf", "[Service]\nEnvironment=QUORUMFS_TIMEOUT=60s\n"
    )
    machine.boot()
    cluster = "--cluster 1=127.0.0.1:7401,2=127.0.0.1:7402 --key /srv/key"
    patient = "--session-ttl 1h --election-timeout 10s"
    for number, name in enumerate("qb", 1):
        machine.run(f"quorumfs init /var/lib/quorumfs/{name} --id {number} {cluster} {patient}")
    machine.run("systemctl start quorumfs@q quorumfs@b")
    machine.wait_for("quorumfs status /mnt/q --wait --majority")


def commit_ms(machine: Machine) -> float:
    """The median time of a commit, without that of starting a program."""
    script = "for n in {0..9}; do echo $EPOCHREALTIME; echo $n >/mnt/q/measured; done"
    times = map(float, machine.run(f"bash -ec {shlex.quote(script)}").split())
    return 1000 * statistics.median(end - begun for begun, end in itertools.pairwise(times))


def in_own_session(command: str) -> str:
    """A writer's own session would find its new file before the commit."""
    return f"setsid -w sh -ec {shlex.quote(command)}"


def units_that_miss_a_new_file(machine: Machine, parent: str) -> list[str]:
    """Each unit watches a directory of its own. Only systemd looks into it."""
    trials = itertools.product(range(ROUNDS), CONDITIONS, WRITERS)
    units = {f"trial{number}": trial[1:] for number, trial in enumerate(trials)}
    for name, (condition, _) in units.items():
        machine.write(f"{UNITS}/{name}.path", f"[Path]\n{condition.format(f'{parent}/{name}')}\n")
        machine.add_service(name, "", "Type=oneshot\nRemainAfterExit=yes\nExecStart=true")
    paths = " ".join(f"{name}.path" for name in units)
    machine.run(f"cd {parent} && mkdir {' '.join(units)}")
    machine.run(f"systemctl daemon-reload && systemctl start {paths}")

    def not_fired() -> list[str]:
        states = machine.call(f"systemctl is-active {' '.join(units)}").stdout.split()
        return [name for name, state in zip(units, states, strict=True) if state != "active"]

    assert not_fired() == list(units), "a unit has fired without a file"
    for name, (_, writer) in units.items():
        machine.run(in_own_session(f"cd {parent}/{name}; {writer}"))
        machine.run(f"systemctl show {name}.path")  # a busy systemd would look late at the next one
    becomes(lambda: not not_fired(), PATIENCE_S, 0.2)
    missed = not_fired()
    print(f"{len(units) - len(missed)} of {len(units)} path units have fired")
    return [f"{units[n][0].format(n)} has missed `{units[n][1]}`" for n in missed]


def last_reload_found(text: str) -> str:
    return f'[ "$(tail -n 1 {RELOADS})" = "<{text}>" ]'


def hears_a_change(machine: Machine, member: str) -> bool:
    machine.run(in_own_session(f"echo {member} >/mnt/{member}/app/config"))
    return becomes(lambda: machine.ask(last_reload_found(member)), 2, 0.1)


def changes_that_a_reloading_unit_misses(machine: Machine) -> list[str]:
    """A path unit has no watches while its service runs, on any file system. So the new file is
    written only when the unit waits again, and a later change is repeated until it is heard."""
    machine.write("/srv/reload", f'echo "<$(cat {CONFIG})>" >>{RELOADS}\n')
    machine.add_service("app", "", "ExecStart=sleep infinity\nExecReload=sh /srv/reload")
    machine.add_path_unit()
    machine.run(f"mkdir /mnt/q/app && echo first >{CONFIG}")
    machine.run("systemctl start app && systemctl start config-reload@app.path")
    machine.wait_for(f"{last_reload_found('first')} && {IS_WAITING}")
    machine.run(in_own_session(f"mv {CONFIG} {CONFIG}.old"))
    machine.wait_for(f"{last_reload_found('')} && {IS_WAITING}")
    machine.run(in_own_session(f"{SLOW_COMMAND} >{CONFIG}"))
    missed = []
    if not becomes(lambda: machine.ask(last_reload_found("slow")), PATIENCE_S, 0.2):
        missed.append("config-reload@.path has missed the new file")
    for member in "bq":
        if not becomes(lambda: hears_a_change(machine, member), PATIENCE_S):
            missed.append(f"config-reload@.path is deaf to changes through the member {member}")
    return missed


def main() -> None:
    machine = Machine(Path(sys.argv[1]), Path(sys.argv[2]))
    try:
        install(machine)
        measured_ms = commit_ms(machine)
        print(f"a commit takes {measured_ms:.1f} ms")
        assert measured_ms >= int(sys.argv[3]), "the disk is not slow"
        missed = units_that_miss_a_new_file(machine, "/mnt/q")
        missed += changes_that_a_reloading_unit_misses(machine)
    except AssertionError:
        print(machine.call("journalctl -n 60").stdout)
        raise
    finally:
        machine.kill()
    if missed:
        sys.exit("\n".join(missed))


if __name__ == "__main__":
    main()
