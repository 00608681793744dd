"""Random programs without locks, in the tree and in a reference directory.

    descriptors.py SEED PROGRAMS REFERENCE TREE...

The arguments are those of scripts.py. A program is one process, which uses two files by several
descriptors, threads, children and shared mappings. What a descriptor for writing shows must be as
in the reference, and so must the final tree of each machine and of each watcher.

The manual makes these exceptions:
- A program that is killed leaves a content that its file had at some moment, but no part of a new
  content.
- In a process with threads, open files that each have their own O_TRUNC do not mix. puts.py has
  those, so here a program has either threads or several such files.
- A watcher's stat can change the end that lseek finds. So a program that is watched does not seek.
"""

import contextlib
import dataclasses
import mmap
import os
import sys
import tempfile
from random import Random

from actors import Actor
from trees import OLD, Trial, tree_of
from watchers import serve
from world import Difference

FILES = ["a", "b"]
CALLS = 30
FDS = range(3, 7)
OFFSETS = [0, 3, 12, 40, mmap.PAGESIZE - 2, mmap.PAGESIZE + 5]
READ_MAX = 2 * mmap.PAGESIZE


@dataclasses.dataclass(eq=False)
class File:
    witness: int  # a descriptor of the reference's file
    unfinished: bool = False  # it was emptied, and nothing since may have committed it
    contents: set[bytes] = dataclasses.field(default_factory=set)  # what a kill may leave

    def content(self) -> bytes:
        return os.pread(self.witness, 1 << 20, 0)


@dataclasses.dataclass
class Descriptor:
    file: File
    flags: str
    mapped: bool = False  # its mapping has the descriptor's number


class Program:
    def __init__(self, seed: int, trial: Trial, stack: contextlib.ExitStack) -> None:
        self.chance, self.trial, self.stack = Random(seed), trial, stack
        scratch = tempfile.mkdtemp(dir=os.path.dirname(trial.reference))
        self.tree = Actor(scratch).start(trial.places[0], True)
        self.reference = Actor(scratch).start(trial.reference, True)
        self.fds: dict[int, Descriptor] = {}
        self.files: list[File] = []
        self.names = {name: self.add_file(name) for name in FILES}
        self.log: list[str] = []
        self.watched = self.chance.random() < 0.5  # else the watchers wake when it has ended
        self.killed = self.chance.random() < 0.25  # it ends with open files
        self.has_threads = self.chance.random() < 0.5

    def add_file(self, name: str) -> File:
        file = File(os.open(f"{self.trial.reference}/{name}", os.O_RDONLY))
        self.stack.callback(os.close, file.witness)
        file.contents.add(file.content())
        self.files.append(file)
        return file

    def word(self) -> str:
        """A text that no other call writes."""
        return f"w{len(self.log)}" + "x" * self.chance.randrange(6)

    def call(self, *words: object, by_any: bool = True, watched: bool = True) -> None:
        """`by_any`: another thread or a child may make the call. `watched`: watchers may follow."""
        callers = [(), (), (), ("child",)] + [("thread",)] * 2 * self.has_threads
        words = (*self.chance.choice(callers) * by_any, *words)
        wanted, seen = self.reference.call(*words), self.tree.call(*words)
        self.log.append(" ".join(map(str, words)))
        if self.watched and watched:
            serve(self.trial.watchers, 0)
        if seen != wanted:
            seen, wanted = (text.replace("\\x00", ".") for text in (seen, wanted))
            raise Difference(f"    seen     {seen}\n    expected {wanted}")

    # ---- The calls. Each gets an open descriptor. ----

    def write(self, fd: int, opened: Descriptor) -> None:
        at = self.chance.choice(OFFSETS)
        self.call(*self.chance.choice([("write", fd), ("pwrite", fd, at)]), self.word())
        opened.file.unfinished &= "s" not in opened.flags

    def append(self, fd: int, opened: Descriptor) -> None:
        if self.watched:
            return
        self.call("append", fd, self.word())
        opened.file.unfinished &= "s" not in opened.flags

    def truncate(self, fd: int, opened: Descriptor) -> None:
        size = self.chance.choice(OFFSETS)
        self.call("ftruncate", fd, size)
        opened.file.unfinished |= size == 0

    def look(self, fd: int, opened: Descriptor) -> None:
        reads = [("pread", fd, self.chance.choice(OFFSETS), READ_MAX)] * ("+" in opened.flags)
        if calls := [("end", fd)] * (not self.watched) + reads * 2:
            self.call(*self.chance.choice(calls))

    def sync(self, fd: int, opened: Descriptor) -> None:
        self.call("fsync", fd)
        opened.file.unfinished = False
        opened.file.contents.clear()  # an earlier one would be a lost write

    def use_mapping(self, fd: int, opened: Descriptor) -> None:
        word, at = self.word(), self.chance.choice(OFFSETS)
        if "+" not in opened.flags or at + len(word) > len(opened.file.content()):
            return
        if not opened.mapped and self.trial.can_map:
            self.call("end", fd, by_any=False, watched=False)  # as programs do before they map
            self.call("mmap", fd, fd, "r", READ_MAX, by_any=False, watched=False)
            opened.mapped = True
        if opened.mapped:
            self.call("mread", fd, at, len(word), by_any=False)

    def close(self, fd: int, opened: Descriptor) -> None:
        if opened.mapped:
            self.call("munmap", fd, by_any=False)
        self.call("close", fd, by_any=False)
        opened.file.unfinished = False
        del self.fds[fd]

    def rename(self, fd: int, opened: Descriptor) -> None:
        source, target = self.chance.sample(FILES, 2)
        if self.names.get(source) is opened.file:
            self.call("rename", source, target)
            self.names[target] = self.names.pop(source)
            opened.file.unfinished = False

    def open(self, fd: int) -> None:
        name = self.chance.choice(FILES[:1] * 3 + FILES)
        flags = self.chance.choice(["+", "+", "+", "w", "wa", "+a", "wt", "+t", "ws"])
        others = [opened for opened in self.fds.values() if opened.file is self.names.get(name)]
        if self.has_threads and any("t" in opened.flags for opened in others):
            flags = flags.replace("t", "")
        was_empty = name in self.names and not self.names[name].content()
        self.call("open", fd, name, flags + "c", by_any=False)
        file = self.names[name] = self.names.get(name) or self.add_file(name)
        file.unfinished |= "t" in flags and not was_empty
        self.fds[fd] = Descriptor(file, flags)

    def step(self) -> None:
        fd = self.chance.choice(FDS)
        if fd not in self.fds:
            self.open(fd)
        elif self.fds[fd].file not in self.names.values():
            self.close(fd, self.fds[fd])  # each descriptor of a deleted file is by itself
        else:
            calls = [self.write, self.look, self.use_mapping] * 4 + [self.close] * 2
            calls += [self.append, self.truncate, self.sync, self.rename]
            self.chance.choice(calls)(fd, self.fds[fd])
        for file in self.files:
            if not file.unfinished:
                file.contents.add(file.content())

    def run(self) -> None:
        """Ends both processes."""
        try:
            for _ in range(self.chance.randrange(CALLS) if self.killed else CALLS):
                self.step()
            for fd in self.chance.sample(sorted(self.fds), 0 if self.killed else len(self.fds)):
                self.close(fd, self.fds[fd])
        finally:
            self.tree.end()
            self.reference.end()

    def judge(self) -> str | None:
        """Says what is wrong."""
        try:
            self.run()
        except Difference as difference:
            return str(difference)
        if not self.killed:
            return self.trial.differs_from(tree_of(self.trial.reference))
        left = self.trial.settled()
        for name, content in left.items():
            if name not in self.names or content not in self.names[name].contents:
                return f"a kill has left {name}: {content!r}".replace("\\x00", ".")
        return self.trial.differs_from(left)


def main() -> int:
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    first, count = int(sys.argv[1]), int(sys.argv[2])
    for seed in range(first, first + count):
        with contextlib.ExitStack() as stack:
            trial = stack.enter_context(Trial(sys.argv[3], sys.argv[4:], FILES))
            program = Program(seed, trial, stack)
            if wrong := program.judge():
                print(f"seed {seed}, each file begins as {OLD!r}:", *program.log, wrong, sep="\n")
                return 1
    print(f"{count} programs from seed {first} on")
    return 0


if __name__ == "__main__":
    sys.exit(main())
