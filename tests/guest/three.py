"""three.py SYSTEM PACKAGE: the README's "Three machines", each with its own kernel, clock and disk.

three.sh calls it in an empty directory. A killed qemu loses the guest's page cache, but nothing
that has reached its disk. Missing flushes of the disk's own cache are the subject of tests/power.
"""

import re
import signal
import sys
from pathlib import Path

from machine import Machine, call, wait_until

sys.path.append(str(Path(__file__).parents[1] / "examples"))
import transcript  # type: ignore[import]

BRIDGE = "guests"
LEADER, VOTER = 0, 1  # places in the list of leader_first()


def boot(machines: list[Machine]) -> None:
    for machine in machines:
        machine.boot()
    for machine in machines:
        machine.finish()


def install(machines: list[Machine], package: Path) -> None:
    call("ip", "link", "add", BRIDGE, "up", "type", "bridge")
    call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key")
    for machine in machines:
        machine.create(package, Path("key"), BRIDGE)
    boot(machines)
    for machine in machines:
        machine.start("uname -r && dpkg --install quorumfs.deb && sync")
    for machine in machines:
        assert machine.finish()[0] == 0, "the package was not installed"


def type_readme(machines: list[Machine], section: str) -> None:
    steps = transcript.parse(list(transcript.console_lines("README.md", section)))
    assert steps, f"the README has no transcript in {section}"
    for step in steps:
        machine = next(machine for machine in machines if machine.name == step.machine)

        def is_as_shown() -> bool:
            status, output = machine.attempt(step.command)
            if re.search(r" & +#", step.command):
                wait_until(
                    "the job's output",
                    lambda: transcript.compare(step.shown, output + machine.printed(), {}),
                )
                output += machine.attempt("true")[1]
            output = re.sub(r"Created symlink .*\n", "", output)  # from systemctl enable
            return status == 0 and bool(transcript.compare(step.shown, output, {}))

        if transcript.REPEATED.search(step.command):
            wait_until(step.command, is_as_shown)
        else:
            assert is_as_shown(), f"the README shows {step.shown}"
    for machine in machines:
        machine.run("cd")


def leader_first(machines: list[Machine]) -> list[Machine]:
    """Waits until all are healthy."""
    for machine in machines:
        machine.until("quorumfs status --wait /mnt/q >status")
    (leader,) = re.findall(r" leader .* (host\d) ", machines[-1].run("cat status"))
    return sorted(machines, key=lambda machine: machine.name != leader)


def pair(machines: list[Machine], place: int) -> tuple[Machine, Machine]:
    """The machine that an event hits, and another one."""
    ordered = leader_first(machines)
    return ordered[place], ordered[-1]


def start_job(machine: Machine, name: str, template: str) -> None:
    """Starts a job in the background, which waits at PAUSE until finish_job()."""
    command = template.replace("PAUSE", f": >{name}.waits; read line <{name}.fifo")
    machine.run(f"rm -f {name}.*; mkfifo {name}.fifo; {command} & {name}=$!")
    machine.until(f"[ -e {name}.waits ]")


def finish_job(name: str) -> str:
    return f"echo >{name}.fifo; wait ${name}"


def restart(machine: Machine, other: Machine) -> None:
    """A held flock and a slow `cmd > f` survive a restart."""
    lock, slow = "/mnt/q/restart.lock", "/mnt/q/slow"
    machine.run(f"rm -f {lock} {slow}")
    start_job(machine, "holder", f"flock {lock} sh -c 'PAUSE; echo first >>{lock}'")
    start_job(machine, "writer", f"sh -c 'echo begin; PAUSE; echo end' >{slow}")
    other.run(f"flock {lock} sh -c 'echo second >>{lock}' & waiter=$!")
    other.until("quorumfs status --locks /mnt/q | grep 'waits.*flock'")
    machine.run("systemctl restart quorumfs@q")
    machine.until("quorumfs status --wait /mnt/q")
    assert other.run(f"cat {lock}") == "", "the lock has two holders"
    machine.run(finish_job("writer"))
    machine.run(finish_job("holder"))
    other.run("wait $waiter")
    assert other.run(f"cat {lock} {slow}").split() == ["first", "second", "begin", "end"]


def kill(machines: list[Machine], victims: list[Machine], folder: str) -> None:
    """No acknowledged write is lost if machines die while all of them write."""

    def acknowledged(machine: Machine) -> list[str]:
        return re.findall(r"stored (\S+)\n", machine.printed())

    def wait_for_writes(writers: list[Machine]) -> None:
        goals = {writer: len(acknowledged(writer)) + 20 for writer in writers}
        wait_until("writes", lambda: all(len(acknowledged(w)) >= goals[w] for w in writers))

    machines[0].run(f"mkdir {folder}")
    write = f"echo $key >{folder}/$key && sync {folder}/$key && echo stored $key"
    for machine in machines:
        machine.run(f"while key={machine.name}-$((++n)); do {write} || sleep 1; done &")
    wait_for_writes(machines)
    for victim in victims:
        victim.qemu.kill()
    for victim in victims:
        victim.qemu.wait()
    survivors = [machine for machine in machines if machine not in victims]
    wait_for_writes(survivors)
    expected = {f"{folder}/{key}:{key}" for machine in machines for key in acknowledged(machine)}
    for survivor in survivors:
        survivor.attempt("kill $!; wait $!")
    boot(victims)
    for machine in leader_first(machines):
        lost = expected - set(machine.attempt(f"grep -r . {folder}")[1].split())
        assert not lost, f"{machine.name} has lost {len(lost)} writes: {sorted(lost)}"
    print(f"all machines have the {len(expected)} acknowledged writes")


def pause(machine: Machine, other: Machine, stops_clock: bool) -> None:
    """A machine that was paused reads nothing old, and cannot write under the lock it has lost."""
    key, lock = "/mnt/q/paused", "/mnt/q/paused.lock"
    machine.run(f"echo old >{key} && : >{lock} && cat {key}")
    write = f"echo late >>{lock} && sync {lock}"
    retry = f"quorumfs status --wait /mnt/q; {write}"
    start_job(machine, "holder", f"flock {lock} sh -c 'PAUSE; {write} || ({retry})'")
    # The reader keeps the read lease alive. The cut keeps the news from arriving before the read.
    machine.run(f"sh -c 'while :; do read value <{key} && : >holder.read; done' 2>&- & reader=$!")
    machine.until("[ -e holder.read ]")
    if stops_clock:
        machine.monitor("stop")
    else:
        machine.qemu.send_signal(signal.SIGSTOP)
    call("ip", "link", "set", machine.name, "nomaster")
    other.until(f"flock {lock} sh -c 'echo next >{lock} && echo new >{key} && sync {lock} {key}'")
    machine.start(f"read -u 3 value 3<{key}")
    if stops_clock:
        machine.monitor("cont")
    else:
        machine.qemu.send_signal(signal.SIGCONT)
    read_status, _ = machine.finish()
    machine.start(f"kill $reader; {finish_job('holder')}")
    call("ip", "link", "set", machine.name, "master", BRIDGE)
    assert machine.finish()[0] != 0, "a write under a lost lock has succeeded"
    assert read_status != 0, f"a stale read: {machine.run('echo $value')}"
    machine.until("quorumfs status --wait /mnt/q")
    for reader in machine, other:
        assert reader.run(f"cat {key} {lock}").split() == ["new", "next"]


def main() -> None:
    machines = [Machine(number, Path(sys.argv[1])) for number in (1, 2, 3)]
    install(machines, Path(sys.argv[2]))
    type_readme(machines, "three-machines")
    type_readme(machines, "quorumfs")
    for place in LEADER, VOTER:
        restart(*pair(machines, place))
        pause(*pair(machines, place), stops_clock=False)
    kill(machines, leader_first(machines)[:1], "/mnt/q/killed-leader")
    kill(machines, machines, "/mnt/q/killed-all")
    # The manual asks for this setting on machines whose clocks do not notice a pause.
    for machine in machines:
        machine.run("echo 'reads = linearizable' >>/var/lib/quorumfs/q/quorumfs.conf")
        machine.run("systemctl restart quorumfs@q")
    for place in LEADER, VOTER:
        pause(*pair(machines, place), stops_clock=True)


if __name__ == "__main__":
    main()
