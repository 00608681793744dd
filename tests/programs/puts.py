"""One script of revisions.py: it gives the file f a new content, in one of the usual ways.

The script is as careless as a shell. It ignores the results of write and close when it writes a
new content. It stops after any other call that fails, and when its child is killed. A stranger uses
the name meanwhile.
"""

from __future__ import annotations

import functools
import operator
import stat
from collections import Counter
from pathlib import Path
from random import Random
from typing import NamedTuple, Protocol

from actors import Actor
from members import wait_until
from world import Difference

MODES = ["600", "640", "644", "755"]
OWNERS = [(0, 0), (0, 50), (1234, 50)]
SET_TIME = 1_000_000_000


class State(NamedTuple):
    content: bytes
    mode: int
    uid: int
    gid: int

    def __str__(self) -> str:
        return f"{self.content!r}, mode {self.mode:o}, owner {self.uid}:{self.gid}"


def state_of(file: Path) -> State | None:
    try:
        status = file.stat()
    except FileNotFoundError:
        return None
    return State(file.read_bytes(), stat.S_IMODE(status.st_mode), status.st_uid, status.st_gid)


class Faults(Protocol):
    kinds: list[str]
    is_cut_off: bool
    counts: Counter[str]

    def restart(self, chance: Random) -> None:
        ...

    def cut_off(self) -> None:
        ...

    def mend(self) -> None:
        ...


class Process(NamedTuple):
    tree: Actor
    reference: Actor


class Stopped(Exception):
    """The script has been told of a failure."""


def has_ended(pid: int) -> bool:
    return Path(f"/proc/{pid}/stat").read_text().rsplit(")")[-1].split()[0] == "Z"


class Put:
    faults: Faults

    def __init__(
        self, number: int, chance: Random, places: tuple[Path, Path], log: list[str], has_lost: bool
    ) -> None:
        self.number, self.chance, self.log, self.has_lost = number, chance, log, has_lost
        self.place, self.reference = places
        scratch = str(self.reference.parent)
        self.shell = Process(*(Actor(scratch).start(str(place), True) for place in places))
        self.stranger = Actor(scratch).start(str(self.place), True)
        self.writer = self.shell
        if chance.random() < 0.6:
            self.writer = Process(*(actor.fork() for actor in self.shell))
        self.name = "f"  # of the file that is written
        self.before = state_of(self.reference / "f")
        self.states: set[State] = set()  # all that the reference had
        self.finished = {self.before.content} if self.before else set()
        self.rivals: list[bytes] = []  # the contents of threads, of which any may win
        self.is_open = self.is_whole = self.is_killed = self.has_time = False
        self.is_taken = False  # the stranger has made f
        self.has_rival = False  # the stranger has made the file that is written, under any name
        self.may_lose = False  # a fault has met the script

    # ---- Calls ----

    def call(self, process: Process, *words: object, careful: bool = True) -> None:
        wanted, seen = process.reference.call(*words), process.tree.call(*words)
        who = "shell" if process is self.shell else "child"
        self.log.append(f"{who}: {' '.join(map(str, words))}: {seen}")
        if state := state_of(self.reference / self.name):
            self.states.add(state)
        if words[0] in ("close", "fsync") and seen == "EACCES" and self.would_leak():
            raise Stopped  # the manual states this refusal, and it excuses no later call
        is_owed = words[0] == "fsync" and self.has_lost and not self.is_whole
        if seen != wanted and not self.may_lose and not is_owed:
            raise Difference(f"the reference says {wanted}")
        if seen != wanted and careful:
            raise Stopped
        self.meddle()

    def would_leak(self) -> bool:
        """The script has given the stranger's file to a user who cannot read the script's own."""
        own = state_of(self.reference / self.name)
        if not own or not self.has_rival or own.mode & stat.S_IROTH:
            return False
        return (self.place / self.name).stat().st_uid not in (0, own.uid)

    def finish(self) -> None:
        """The writer means what it has written so far."""
        self.finished.add((self.reference / self.name).read_bytes())

    def sync(self, process: Process, fd: int) -> None:
        wanted = (self.reference / self.name).read_bytes()
        self.call(process, "fsync", fd)
        self.faults.mend()
        if (seen := (self.place / self.name).read_bytes()) != wanted:
            raise Difference(f"fsync has returned 0, but the file has {seen!r}")

    def set_attributes(self, process: Process, fd: int | None) -> None:
        mode, owner = self.chance.choice(MODES), self.chance.choice(OWNERS)
        calls: list[tuple[object, ...]] = [("chmod", self.name, mode), ("chown", self.name, *owner)]
        if fd is not None:
            calls += [("fchmod", fd, mode), ("fchown", fd, *owner), ("futimens", fd, SET_TIME)]
        while self.chance.random() < 0.3:
            words = self.chance.choice(calls)
            self.call(process, *words)
            self.has_time |= words[0] == "futimens"

    def pieces(self, letter: str) -> list[str]:
        count = self.chance.randint(1, 3)
        filler = "x" * self.chance.randrange(9)
        return [f"<{letter}{self.number}:{i + 1}/{count}{filler}>" for i in range(count)]

    def write(self, fd: int, piece: str, careful: bool) -> None:
        self.has_time = False
        if careful or self.faults.is_cut_off or self.chance.random() < 0.7:
            self.call(self.writer, "write", fd, piece, careful=careful)
            return
        for directory in self.place, self.reference:
            (directory / "source").write_text(piece)
        self.call(self.writer, "open", 7, "source", "r")
        self.call(self.writer, "copy", 7, fd, len(piece))
        self.call(self.writer, "close", 7, careful=False)

    # ---- What others do meanwhile ----

    def strange(self, *words: object) -> str:
        answer = self.stranger.call(*words)
        self.log.append(f"stranger: {' '.join(map(str, words))}: {answer}")
        return answer

    def read(self) -> None:
        answer = self.strange("get", "f")
        known = {f"ok {content.decode()}".strip() for content in self.finished} | {"ENOENT"}
        if answer not in known | ({"ok"} if self.is_taken else set()):
            raise Difference("the stranger has read an unfinished content")

    def create(self) -> None:
        if self.is_open and not (self.place / self.name).exists():
            self.strange("open", 3, self.name, "wc")
            self.strange("close", 3)
            self.has_rival = True
            self.is_taken |= self.name == "f"

    def lock(self) -> None:
        self.strange("open", 4, self.name, "r")
        self.strange(*self.chance.choice([("flock", 4, "s"), ("lock", 4, "r")]))

    def lock_and_stay(self) -> None:
        """Its write to another locked file shows when the time of an idle commit has passed."""
        witness = self.place / f"witness{len(self.log)}"
        witness.touch()
        self.lock()
        for words in ("open", 5, witness, "w"), ("flock", 5, "x"), ("write", 5, "x"):
            self.strange(*words)
        past = self.place.parent / ".quorum/at/head" / self.place.name / witness.name
        wait_until(lambda: past.read_bytes() == b"x")

    def kill(self) -> None:
        if self.writer is self.shell or not self.is_open:
            return
        self.log.append("the child is killed")
        self.is_killed = self.may_lose = True
        self.end_writer()
        raise Stopped

    def restart(self) -> None:
        self.log.append("restart")
        self.may_lose |= self.is_open
        self.faults.restart(self.chance)

    def cut_off(self) -> None:
        self.log.append("the majority is lost")
        self.may_lose = True
        self.faults.cut_off()

    def meddle(self) -> None:
        if self.faults.is_cut_off:
            self.log.append("the majority is back")
            self.faults.mend()
        events = [("read", self.read, 0.1), ("create", self.create, 0.1), ("look", self.lock, 0.03)]
        faults = [("kill", self.kill, 0.04), ("restart", self.restart, 0.015)]
        faults += [("lock", self.lock_and_stay, 0.005), ("outage", self.cut_off, 0.005)]
        for kind, event, share in events + [f for f in faults if f[0] in self.faults.kinds]:
            if self.chance.random() < share:
                self.faults.counts[kind] += 1
                event()

    # ---- The scripts ----

    def open(self, *words: object) -> None:
        self.is_open = True
        self.call(self.writer, *words)

    def close(self, fd: int, is_last: bool = True) -> None:
        self.is_open = not is_last
        self.call(self.writer, "close", fd, careful=False)

    def fill(self, flags: str) -> None:
        is_new = "t" in flags or "x" in flags
        self.open("open", 3, self.name, flags, self.chance.choice(MODES))
        self.set_attributes(self.writer, 3)
        pieces = self.pieces("a")
        for piece in pieces:
            self.write(3, piece, careful=not is_new)
            self.set_attributes(self.writer, 3)
        if not is_new:
            self.call(self.writer, "ftruncate", 3, len("".join(pieces)))
            self.has_time = False
        self.finish()
        self.is_whole = is_new
        if self.chance.random() < 0.15:
            self.sync(self.writer, 3)
        self.close(3)
        if self.chance.random() < 0.5:
            self.call(self.shell, "open", 3, self.name, "r")
            self.sync(self.shell, 3)
            self.call(self.shell, "close", 3)
        if is_new:
            self.set_attributes(self.shell, None)

    def redirect(self) -> None:
        """cmd > f; echo footer >> f"""
        self.fill("wct")
        if self.chance.random() < 0.5:
            footer = f"[footer {self.number}]"
            if (content := (self.reference / "f").read_bytes()) in self.finished:
                self.finished.add(content + footer.encode())
            self.is_open, self.has_time = True, False
            self.call(self.shell, "open", 3, "f", "wca")
            self.call(self.shell, "write", 3, footer)
            self.is_open = False
            self.call(self.shell, "close", 3)

    def replace(self) -> None:
        """t=$(mktemp); cmd > $t && sync $t && mv $t f"""
        self.name = f"t{self.number}"
        if self.chance.random() < 0.5:
            self.call(self.shell, "open", 3, self.name, "+cx", "600")
            self.call(self.shell, "close", 3)
            self.fill("wt")
        else:
            self.fill(self.chance.choice(["wct", "wcx"]))
        self.call(self.shell, "rename", self.name, "f")
        self.name = "f"

    def overwrite(self) -> None:
        """It writes in place."""
        if self.before and self.before.content:
            self.fill("w")

    def threads(self) -> None:
        """Two threads of a server each put a value."""
        values = {3: self.pieces("a"), 4: self.pieces("b")}
        self.rivals = ["".join(pieces).encode() for pieces in values.values()]
        left = {fd: [None, *pieces] for fd, pieces in values.items()}
        while left:
            fd = self.chance.choice(sorted(left))
            if not left[fd]:
                del left[fd]
                self.finished.add(self.rivals[fd - 3])
                self.close(fd, is_last=not left)
            elif piece := left[fd].pop(0):
                self.call(self.writer, "thread", "write", fd, piece, careful=False)
            else:
                self.open("thread", "open", fd, "f", "wct")
        self.is_whole = True

    def run(self, faults: Faults) -> None:
        self.faults = faults
        scripts = [self.redirect, self.replace] * 3 + [self.threads] * 2 + [self.overwrite]
        try:
            self.chance.choice(scripts)()
        except Stopped:
            self.may_lose = True

    def end_writer(self) -> None:
        for actor in self.writer:
            actor.end()
        wait_until(lambda: all(has_ended(actor.pid) for actor in self.writer))

    def end(self) -> None:
        if self.writer is not self.shell and not self.is_killed:
            self.end_writer()
        for actor in *self.shell, self.stranger:
            actor.end()

    # ---- The verdict ----

    def is_narrowed(self, state: State) -> bool:
        """The old content loses at once what the new rights take away, and gains nothing."""
        if not self.before or state.content != self.before.content:
            return False
        states = {self.before, *self.states}
        kept = functools.reduce(operator.and_, [meant.mode for meant in states], 0o707)
        owners = {0} if len({meant.uid for meant in states}) > 1 else set()
        return state.mode & kept == kept and any(
            not state.mode & ~old.mode
            and state.uid in {old.uid, *owners}
            and (state.gid == old.gid or not state.mode & 0o070)
            for old in states
            if old.content == state.content
        )

    def has_meant(self, state: State | None) -> bool:
        """A mode and an owner that the reference had with a longer content count, too. They show
        no more than the writer has shown."""
        if not state:
            return False
        if not state.content:
            return self.is_taken or b"" in self.finished
        if self.is_narrowed(state):
            return True
        same = [meant for meant in self.states if meant[1:] == state[1:]]
        if state.content in self.rivals:
            return bool(same)
        is_longer = any(meant.content.startswith(state.content) for meant in same)
        return state.content in self.finished and is_longer

    def judge_end(self, state: State | None) -> None:
        """A script that has met no fault leaves the state of the reference."""
        wanted = state_of(self.reference / "f")
        if self.may_lose:
            return
        if state and wanted and state.content in self.rivals:
            wanted = wanted._replace(content=state.content)
        if state != wanted:
            raise Difference(f"f ends as {state}\n      not {wanted}")
        if self.has_time and (self.place / "f").stat().st_mtime != SET_TIME:
            raise Difference("f has lost the time that was set")
