"""events_ext4.py MOUNT EXT4 SEED STEPS: everyday writes cause the events that they cause on ext4.

Each step runs in a directory below EXT4, and then in one below MOUNT. A watcher of the directory
and of its files hears all kinds of events, and never looks at a file. The sequences must be equal,
except for what ALLOWED lists.

STEPS is a number of rounds, in each of which every write of WRITES runs once. Three rounds try each
write on a missing, an empty and a full file. STEPS can also be "pauses", which runs PAUSES and RESTS,
or "planted", which shows the comparison each fault of PLANTED.
"""

import fcntl
import itertools
import os
import random
import re
import subprocess
import sys
import time
from typing import Callable, Iterator, NamedTuple

from events_watch import KINDS, Inotify, wait_until_told

# ---- The writes ----

REST_S = 1.3  # a little more than the rest after which a locked file is committed


class Step(NamedTuple):
    write: str  # shell text, or a key of CALLS
    file: str  # $f
    other: str  # $g
    shell: str


def overwrite(path: str, flags: int = os.O_TRUNC) -> int:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o644)
    os.write(fd, b"text\n")
    return fd


def write_text(path: str, _: Callable[[], None]) -> None:
    with open(path, "w") as file:
        file.write("text\n")


def write_nothing(path: str, _: Callable[[], None]) -> None:
    open(path, "w").close()


def write_pieces(path: str, pause: Callable[[], None]) -> None:
    fd = overwrite(path)
    pause()
    os.write(fd, b"more\n")
    pause()
    os.close(fd)


def write_in_place(path: str, _: Callable[[], None]) -> None:
    fd = overwrite(path, 0)
    os.ftruncate(fd, 3)
    os.close(fd)


def write_and_sync(path: str, _: Callable[[], None]) -> None:
    fd = overwrite(path)
    os.fsync(fd)
    os.close(fd)


def append_and_sync_twice(path: str, _: Callable[[], None]) -> None:
    fd = overwrite(path, os.O_APPEND)
    os.fdatasync(fd)
    os.write(fd, b"more\n")
    os.fdatasync(fd)
    os.close(fd)


def write_with_o_sync(path: str, _: Callable[[], None]) -> None:
    fd = overwrite(path, os.O_TRUNC | os.O_SYNC)
    os.write(fd, b"more\n")
    os.close(fd)


def sync_and_replace(path: str, pause: Callable[[], None]) -> None:
    write_and_sync(f"{path}.new", pause)
    os.replace(f"{path}.new", path)


def close_before_child(path: str, pause: Callable[[], None]) -> None:
    fd = overwrite(path)
    with subprocess.Popen("cat", stdin=subprocess.PIPE, pass_fds=[fd]):
        os.close(fd)
        pause()


def write_under_lock(path: str, pause: Callable[[], None]) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    pause()
    os.write(fd, b"text\n")
    os.close(fd)


def write_and_unlock(path: str, _: Callable[[], None]) -> None:
    fd = overwrite(path, os.O_APPEND)
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.write(fd, b"more\n")
    fcntl.flock(fd, fcntl.LOCK_UN)
    os.close(fd)


def rest_under_lock(path: str, pause: Callable[[], None]) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.write(fd, b"text\n")
    time.sleep(REST_S)
    pause()
    os.close(fd)


def rename_while_open(path: str, pause: Callable[[], None]) -> None:
    fd = overwrite(f"{path}.new")
    os.replace(f"{path}.new", path)
    pause()
    os.write(fd, b"more\n")
    os.close(fd)


def sync_and_pause(path: str, pause: Callable[[], None]) -> None:
    fd = overwrite(path)
    os.fsync(fd)
    pause()
    os.close(fd)


# Each gets the path, and a function that returns when the daemon has nothing more to tell.
CALLS: dict[str, Callable[[str, Callable[[], None]], None]] = {
    "open, write, close": write_text,
    "open, close": write_nothing,
    "write, pause, write, pause, close": write_pieces,
    "write in place, ftruncate, close": write_in_place,
    "write, fsync, close": write_and_sync,
    "append, fdatasync, append, fdatasync, close": append_and_sync_twice,
    "two writes with O_SYNC": write_with_o_sync,
    "write, fsync, close, rename": sync_and_replace,
    "lock, pause, write, close": write_under_lock,
    "write, lock, write, unlock, close": write_and_unlock,
    "lock, write, rest, close": rest_under_lock,
    "write, rename, pause, write, close": rename_while_open,
    "close, and a child closes": lambda path, _: close_before_child(path, lambda: None),
    "close, pause, and a child closes": close_before_child,
    "write, fsync, pause, close": sync_and_pause,
}
# These last as long as the daemon waits for the kernel's own IN_CLOSE_WRITE.
PAUSES = ["close, pause, and a child closes", "write, fsync, pause, close"]
RESTS = ["lock, write, rest, close"]
MAKERS = {"missing": "rm -f $f", "empty": ": >$f", "full": "echo text >$f"}
REPLACERS = [
    "mv $f $g",
    "echo text >$f.new && mv $f.new $f",
    "sed -i s/e/a/ $f",
    "cat $source >$f && sed -i s/e/a/ $f",
    "write, fsync, close, rename",
    "write, rename, pause, write, close",
]
WRITES = [
    *MAKERS.values(),
    *REPLACERS,
    "echo text >>$f",
    ": >>$f",
    "echo one >$f; echo two >$f; echo three >>$f",
    "{ echo one; date; echo three; } >$f",
    "date >$f",
    "cat $source >$f",
    "echo text | tee $f",
    "echo text | tee -a $f $g",
    "dd if=$source of=$f bs=4k conv=fsync",
    "cp $source $f",
    "cp -p $source $f",
    "cp /dev/null $f",
    "cp $g $f",
    "install -m 600 $source $f",
    "sort -o $f $f",
    "touch $f",
    "touch -d 2020-01-01 $f",
    "truncate -s 0 $f",
    "truncate -s 7 $f",
    "chmod 640 $f",
    "(flock 9) 9>$f",
    "(flock 9 && echo text >&9) 9>>$f",
    "flock $f true",
    "mkdir directory && mv directory $f.d && rmdir $f.d",
    "ln -sf $f link",
    *(write for write in CALLS if write not in PAUSES + RESTS + REPLACERS),
]
NAMES = ["a", "b", "c", "d"]

# ---- The differences ----


class Difference(NamedTuple):
    writes: list[str]
    on_ext4: str  # a regular expression for events, with $f as "f"
    on_mount: str  # what the mount has in their place
    is_required: bool  # else the events of ext4 are right too
    reason: str


ALLOWED = [
    Difference(
        writes=PAUSES,
        on_ext4=r"CLOSE_WRITE( f|)$",
        on_mount=r"OPEN\1, MODIFY\1, CLOSE_WRITE\1",
        is_required=True,
        reason="A commit is told while its file stays open, for the watchers of close_write.",
    ),
    Difference(
        writes=REPLACERS,
        on_ext4=r"ATTRIB, DELETE_SELF",
        on_mount=r"DELETE_SELF",
        is_required=False,
        reason="The replayer can end the watch of a replaced file before the rename has returned.",
    ),
    Difference(
        writes=["cp $g $f"],
        on_ext4=r"OPEN f, MODIFY f, ACCESS g, MODIFY f",
        on_mount=r"OPEN f, ACCESS g, MODIFY f",
        is_required=False,
        reason="Linux 6.1 tells twice of a copy_file_range on ext4, which it does by splice.",
    ),
]

# Each is a write, and what runs on the mount in its place.
PLANTED = {
    "an event after the close": ("echo text >$f", "echo text >$f; perl -e 'truncate shift, 5' $f"),
    "a second close": ("echo text >$f", "echo text >$f; : >>$f"),
    "a missing event": (": >$f", ": >>$f"),
    "another order": ("chmod 640 $f; : >$f", ": >$f; chmod 640 $f"),
    "another name": ("mv $f $g", "mv $f $g.new"),
    "an event beside an allowed difference": ("sed -i s/e/a/ $f", "sed -i s/e/a/ $f; : >>$f"),
}


def expected_on_mount(write: str, on_ext4: str) -> set[str]:
    """Returns the sequences that are right in place of this one."""
    expected = {on_ext4}
    for difference in ALLOWED:
        if write in difference.writes:
            changed = {re.sub(difference.on_ext4, difference.on_mount, e) for e in expected}
            expected = changed if difference.is_required else changed | expected
    return expected


# ---- Running and comparing ----


class Side:
    """A watched directory on one of the two file systems."""

    def __init__(self, parent: str, source: str, pause: Callable[[], None]) -> None:
        self.path, self.source, self.pause = f"{parent}/watched", source, pause
        os.mkdir(self.path)
        self.inotify = Inotify()

    def state_of(self, name: str) -> str:
        if not os.path.exists(f"{self.path}/{name}"):
            return "missing"
        return "full" if os.path.getsize(f"{self.path}/{name}") else "empty"

    def write(self, step: Step) -> int:
        """Returns the exit status. Some writes fail, such as the mv of a missing file."""
        if step.write in CALLS:
            CALLS[step.write](f"{self.path}/{step.file}", self.pause)
            return 0
        names = {"f": step.file, "g": step.other, "source": self.source}
        command = [step.shell, "-c", step.write]
        done = subprocess.run(command, cwd=self.path, env=os.environ | names, capture_output=True)
        return done.returncode

    def run(self, step: Step) -> dict[str, str]:
        """Returns the step's exit status, and the events of the directory, of $f and of $g."""
        roles = {step.file: "f", step.other: "g"}
        watches = {"the directory": self.inotify.add(self.path, list(KINDS))}
        for name, role in roles.items():
            if self.state_of(name) != "missing":
                watches[f"the file {role}"] = self.inotify.add(f"{self.path}/{name}", list(KINDS))
        result = {"the exit status": str(self.write(step))}
        self.pause()
        names = {watch: watched for watched, watch in watches.items()}
        heard: dict[str, list[str]] = {}
        for watch, kind, name in self.inotify.take():
            words = heard.setdefault(names.get(watch, "a file of an earlier step"), [])
            words.append(f"{kind} {role_of(name, roles)}".strip())
        for watched, words in heard.items():
            # The kernel merges an event with an equal one before it, unless that has been read.
            result[watched] = ", ".join(word for word, _ in itertools.groupby(words))
        return result


def role_of(name: str, roles: dict[str, str]) -> str:
    """Returns what the name is in its step. sed and ln choose temporary names at random."""
    stem, dot, suffix = name.partition(".")
    if re.fullmatch(r"(sed|Cu)\w{6}", name):
        return "temporary"
    return roles.get(stem, stem) + dot + suffix


def differences(step: Step, on_ext4: dict[str, str], on_mount: dict[str, str]) -> list[str]:
    found = []
    for what in on_ext4 | on_mount:
        there, here = on_ext4.get(what, ""), on_mount.get(what, "")
        expected = expected_on_mount(step.write, there)
        if here not in expected:
            found += [f"  {what}", f"    ext4:    {there}", f"    mount:   {here}"]
            found += [f"    allowed: {events}" for events in expected - {there}]
    return found


def steps_of(writes: list[str], rounds: int, ext4: Side, chance: random.Random) -> Iterator[Step]:
    """Yields the writes in random orders. If no file is in the wanted state, a step makes it so."""
    states = {write: chance.sample(list(MAKERS), len(MAKERS)) for write in writes}
    for turn in range(rounds):
        for write in chance.sample(writes, len(writes)):
            state = states[write][turn % len(MAKERS)]
            names = chance.sample(NAMES, len(NAMES))
            file = next((name for name in names if ext4.state_of(name) == state), names[0])
            other = chance.choice([name for name in NAMES if name != file])
            shell = chance.choice(["bash", "dash"])
            if ext4.state_of(file) != state:
                yield Step(MAKERS[state], file, other, shell)
            yield Step(write, file, other, shell)


def compare(steps: Iterator[Step], mount: Side, ext4: Side) -> bool:
    """Prints each step that differs, and returns whether none did."""
    count = failures = 0
    for count, step in enumerate(steps, 1):
        state = f"f is {ext4.state_of(step.file)}, g is {ext4.state_of(step.other)}"
        if found := differences(step, ext4.run(step), mount.run(step)):
            print(f"step {count}, `{step.write}` ({step.shell}; {state}):", *found, sep="\n")
            failures += 1
    print(f"{failures} of {count} steps differ")
    return count > 0 and failures == 0


def finds_planted_faults(mount: Side, ext4: Side) -> bool:
    for fault, (write, faulty) in PLANTED.items():
        step = Step(write, "a", "b", "dash")
        for side in mount, ext4:
            side.run(step._replace(write=MAKERS["full"]))
        on_ext4, on_mount = ext4.run(step), mount.run(step._replace(write=faulty))
        if on_mount["the exit status"] != "0" or not differences(step, on_ext4, on_mount):
            print(f"{fault} was not found: {on_mount}")
            return False
    return True


def main(on_mount: str, on_ext4: str, seed: str, steps: str) -> bool:
    print(f"seed {seed}")
    source, chance = f"{on_ext4}/source", random.Random(int(seed))
    with open(source, "w") as file:
        file.write("a line of the source\n" * 500)
    ext4 = Side(on_ext4, source, lambda: None)
    mount = Side(on_mount, source, lambda: wait_until_told(on_mount))
    if steps == "planted":
        return finds_planted_faults(mount, ext4)
    if steps == "pauses":
        return compare(steps_of(PAUSES + RESTS, 1, ext4, chance), mount, ext4)
    return compare(steps_of(WRITES, int(steps), ext4, chance), mount, ext4)


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    sys.exit(not main(*sys.argv[1:]))
