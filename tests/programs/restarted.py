"""The programs of descriptors.py, with restarts of the member between any two calls.

    restarted.py SEED PROGRAMS DIRECTORY

It mounts a member of $QUORUMFS in DIRECTORY. Each call has the result of the reference, or it
fails with ESTALE on a file that had uncommitted writes at a crash. A clean restart may lose only
those of a mapped or deleted file. The program then ends, and must leave what a killed one may leave.
"""

import contextlib
import signal
import sys

from descriptors import CALLS, FILES, File, Program
from members import Member
from trees import Trial
from world import Difference

WRITES = {"write", "pwrite", "append", "ftruncate"}


class Lost(Exception):
    """The program was rightly told that its writes are lost."""


class Restarted(Program):
    def __init__(
        self, seed: int, trial: Trial, stack: contextlib.ExitStack, member: Member
    ) -> None:
        super().__init__(seed, trial, stack)
        self.member = member
        self.killed = True
        self.written: set[File | None] = set()  # since their last fsync
        self.emptied: set[File | None] = set()  # O_TRUNC on an empty file outlasts an fsync
        self.mapped: set[File | None] = set()
        self.lost: set[File | None] = set()

    def file_of(self, words: tuple[object, ...]) -> File | None:
        if words[0] in ("open", "rename"):
            return self.names.get(str(words[2 if words[0] == "open" else 1]))
        return self.fds[int(str(words[1]))].file

    def restart(self) -> None:
        how = self.chance.choice([signal.SIGHUP, signal.SIGKILL])
        self.log.append(f"restart by {how.name}")
        at_risk = self.written | self.emptied
        if how == signal.SIGHUP:
            at_risk &= self.mapped
        for opened in self.fds.values():
            if opened.file in at_risk or opened.file not in self.names.values():
                self.lost.add(opened.file)
        self.member.restart(how)

    def call(self, *words: object, by_any: bool = True, watched: bool = True) -> None:
        file = self.file_of(words)
        if self.chance.random() < 0.04:
            self.restart()
        if file in self.lost and words[0] in ("mread", "rename"):
            raise Lost  # these calls cannot tell of it
        empties = words[0] == "open" and "t" in str(words[3])
        if empties and file and not file.content():
            self.emptied.add(file)
        try:
            super().call(*words, by_any=by_any, watched=watched)
        except Difference as difference:
            answer = str(difference).split()[1]
            if words[0] in ("end", "pread"):  # they may show what is committed
                answer = self.tree.call("fsync", words[1])
            if file in self.lost and answer == "ESTALE":
                raise Lost from difference
            raise
        if words[0] in WRITES or empties:
            self.written.add(file)
        elif words[0] == "fsync":
            self.written.discard(file)
        elif words[0] == "mmap":
            self.mapped.add(file)

    def open(self, fd: int) -> None:
        known = len(self.files)
        super().open(fd)
        self.written.update(self.files[known:])

    def run(self) -> None:
        try:
            for _ in range(CALLS):
                self.step()
                if self.chance.random() < 0.06:  # most other restarts meet uncommitted writes
                    for fd, opened in self.fds.items():
                        self.sync(fd, opened)
                        opened.file.contents.add(opened.file.content())
                    self.restart()
            for fd in sorted(self.fds):
                file = self.fds[fd].file
                self.close(fd, self.fds[fd])
                file.contents.add(file.content())  # a later close may end the program
            self.killed = False
        except Lost:
            pass
        finally:
            self.tree.end()
            self.reference.end()


def judge(member: Member, seeds: range, reference: str) -> int:
    for seed in seeds:
        with contextlib.ExitStack() as stack:
            trial = stack.enter_context(Trial(reference, [member.tree], FILES))
            program = Restarted(seed, trial, stack, member)
            if wrong := program.judge():
                print(f"seed {seed}:", *program.log, wrong, sep="\n")
                return 1
    log = (member.data / "log").read_text()
    assert log.count("took over the mount") == member.restarts > 0, log
    stale = [line for line in log.splitlines() if "out of date" in line]
    print(f"{len(seeds)} programs, {member.restarts} restarts", *stale, sep="\n")
    return 1 if stale else 0


def main() -> int:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    first, count, member = int(sys.argv[1]), int(sys.argv[2]), Member(sys.argv[3])
    member.start()
    try:
        return judge(member, range(first, first + count), sys.argv[3])
    finally:
        member.command("stop", member.tree)


if __name__ == "__main__":
    sys.exit(main())
