"""What a random program has made so far: processes, their open files, and their locks.

Each process exists twice, in the tree and in a reference directory. The world knows just enough to
let programs keep to their locks. What a call has to return is decided by the reference.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import select
import tempfile
from typing import Callable, Iterator

from actors import Actor

RECORD = 8  # bytes
RECORDS = 4
ALL = range(RECORDS + 1)  # the last one stands for the rest of the file


class Difference(Exception):
    """The tree has answered otherwise than it must."""


@dataclasses.dataclass(eq=False)
class File:
    """The first letter of its names says how it is locked: f by flock, r by ranges, u not."""

    name: str | None  # None: it is deleted
    kind: str
    # Open files that may not have committed the creation yet. Only O_CREAT is sure to find it.
    making: set[OpenFile] = dataclasses.field(default_factory=set)
    # What a process without a lock may be told.
    sizes: set[int] = dataclasses.field(default_factory=lambda: {0})


@dataclasses.dataclass(eq=False)
class OpenFile:
    file: File
    opener: Process
    flags: str  # as the actor takes them
    flock: str = "u"
    # Of a file without locks: the calls that the reference makes at the next commit.
    edits: list[tuple[object, ...]] = dataclasses.field(default_factory=list)
    # O_TRUNC of an empty file, or one that a commit has overtaken. It counts with the first edit.
    truncates: bool = False
    bare: bool = False  # nothing has followed the O_TRUNC of its open
    may_be_guarded: bool = False  # its edits were made while its process or a descendant had a lock

    @property
    def writable(self) -> bool:
        return "r" not in self.flags

    @property
    def readable(self) -> bool:
        return "w" not in self.flags


@dataclasses.dataclass(eq=False)
class Process:
    name: str
    member: int
    tree: Actor
    reference: Actor
    fds: dict[int, OpenFile] = dataclasses.field(default_factory=dict)
    ranges: dict[File, dict[int, str]] = dataclasses.field(default_factory=dict)
    numbers: dict[int, str] = dataclasses.field(default_factory=dict)  # st_ino, by descriptor
    forked: bool = False  # it is a step of its parent's script, as scripts.py has them
    founder: Process | None = None  # its ancestor that was not forked
    has_data_file: bool = False  # it has opened the file that a lock file guards

    def free_fd(self) -> int:
        return min(set(range(3, 20)) - set(self.fds))

    def opens_of(self, file: File) -> list[OpenFile]:
        return [opened for opened in self.fds.values() if opened.file is file]

    def holds(self, file: File, records: range, exclusive: bool) -> bool:
        if file.kind == "f":
            return any(o.flock in ("x" if exclusive else "sx") for o in self.opens_of(file))
        held = self.ranges.get(file, {})
        return all(held.get(record, "u") in ("w" if exclusive else "rw") for record in records)


class World:
    def __init__(self, trees: list[str], reference: str, processes: int, sessions: bool) -> None:
        """`trees` has the same directory on each member. `sessions`: each process has its own."""
        self.scratch = tempfile.mkdtemp(dir=reference)
        self.reference = self.scratch + "/files"
        name = os.path.basename(self.scratch)
        self.trees = [f"{tree}/{name}" for tree in trees]
        os.mkdir(self.reference)
        os.mkdir(self.trees[0])
        for directory in self.reference, self.trees[0]:
            for file in "data", "data.lock", "checked":
                os.close(os.open(f"{directory}/{file}", os.O_WRONLY | os.O_CREAT))
        self.lock_file_kind = "flock" if processes % 2 else "fcntl"
        self.actors: list[Actor] = []
        self.files: dict[str, File] = {}
        self.log: list[str] = []
        self.made = 0  # texts so far
        self.bystanders = [self.start(tree, True) for tree in self.trees]
        self.processes = []
        for i in range(processes):
            member = i % len(trees)
            actors = self.start(self.trees[member], sessions), self.start(self.reference, False)
            self.processes.append(Process(f"{'ABCD'[i]}{member + 1}", member, *actors))

    def start(self, directory: str, own_session: bool) -> Actor:
        self.actors.append(Actor(self.scratch).start(directory, own_session))
        return self.actors[-1]

    def fork(self, parent: Process) -> None:
        actors = parent.tree.fork(), parent.reference.fork()
        self.actors += actors
        name = f"{'ABCD'[len(self.processes)]}{parent.member + 1}"
        self.processes.append(Process(name, parent.member, *actors, dict(parent.fds), forked=True))
        self.processes[-1].founder = parent.founder or parent
        self.log.append(f"{parent.name} fork -> {name}")

    @contextlib.contextmanager
    def child_of(self, parent: Process) -> Iterator[Process]:
        """A child that lives for a moment, and whose copies of descriptors are closed afterwards."""
        actors = parent.tree.fork(), parent.reference.fork()
        try:
            yield Process(f"{parent.name}'s child", parent.member, *actors, forked=True)
        finally:
            for actor in actors:
                ended = os.pidfd_open(actor.pid)
                actor.end()
                select.select([ended], [], [])
                os.close(ended)

    def end(self) -> None:
        for actor in reversed(self.actors):
            actor.end()

    def text(self) -> str:
        """A record that no other write has."""
        self.made += 1
        return f"{self.made:0{RECORD - 1}}|"

    def size_of(self, file: File) -> int:
        return os.stat(f"{self.reference}/{file.name}").st_size

    def is_locked(self, file: File) -> bool:
        return any(
            any(opened.flock != "u" for opened in process.opens_of(file))
            or any(how != "u" for how in process.ranges.get(file, {}).values())
            for process in self.processes
        )

    def has_exclusive_lock(self, founder: Process) -> bool:
        """Whether the process or one of its descendants has one."""
        return any(
            any(opened.flock == "x" for opened in process.fds.values())
            or any("w" in held.values() for held in process.ranges.values())
            for process in self.processes
            if founder in (process, process.founder)
        )

    def expect(self, what: str, seen: str, right: bool, wanted: str) -> None:
        self.log.append(f"{what} -> {seen[:70]}")
        if not right:
            raise Difference(f"{what}\n    seen     {seen}\n    expected {wanted}")

    def ask(self, process: Process, wanted: str | None, *words: object) -> str:
        """A call in the tree alone. With `wanted` None any success will do."""
        seen = process.tree.call(*words)
        right = seen.startswith("ok") if wanted is None else seen == wanted
        self.expect(" ".join(map(str, (process.name, *words))), seen, right, wanted or "ok")
        return seen

    def both(self, process: Process, *words: object, level: Callable[[str], str] = str) -> bool:
        """A call that must have the same result in both, after `level`. Says if it succeeded."""
        wanted, seen = level(process.reference.call(*words)), level(process.tree.call(*words))
        self.expect(" ".join(map(str, (process.name, *words))), seen, seen == wanted, wanted)
        return wanted.startswith("ok")

    @contextlib.contextmanager
    def beside(self, member: int, *words: object) -> Iterator[None]:
        """Meanwhile the bystander of that member makes a call again and again, without a failure."""
        flag = self.scratch + "/go-on"
        what = " ".join(map(str, (f"bystander{member + 1}", *words)))
        os.mknod(flag)
        self.bystanders[member].send("while", flag, *words)
        self.log.append(what + " begins to repeat")
        try:
            yield
        finally:
            os.unlink(flag)
        seen = self.bystanders[member].answer()
        self.expect(what, seen, seen.startswith("ok"), "ok")
