"""appends.py SEED PROGRAMS DIRECTORY: a lock's owner changes a file in all ways at once.

Each random program writes through a descriptor for reading and writing, and through two for
writing only. What its mapping shows, and the file in the end, must equal a copy in memory.
"""

import ctypes
import fcntl
import mmap
import os
import sys
from pathlib import Path
from random import Random

STEPS = 16  # of a program
MAPPED = 32768  # more than the file can grow to

libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p  # Python's own mmap cannot reach behind the end of a file


class Program:
    def __init__(self, seed: int, path: Path) -> None:
        self.chance, self.path = Random(seed), path
        self.wanted = bytearray(b"." * self.chance.choice([10, 100, 4096]))
        path.write_bytes(self.wanted)
        self.both = os.open(path, os.O_RDWR)
        self.appender = os.open(path, os.O_WRONLY | os.O_APPEND)
        self.writer = os.open(path, os.O_WRONLY)
        rights = mmap.PROT_READ
        self.at = libc.mmap(None, MAPPED, rights, mmap.MAP_SHARED, self.both, ctypes.c_long(0))
        self.compare(b"")  # the first access can miss a write: fs/mount/commit/README.md
        fcntl.flock(self.both, fcntl.LOCK_EX)

    def near_end(self) -> int:
        return max(0, len(self.wanted) - self.chance.choice([1, 3, 20, 60]))

    def append(self, data: bytes) -> None:
        os.write(self.appender, data)
        self.wanted += data

    def write(self, data: bytes) -> None:
        offset = self.near_end()
        os.pwrite(self.chance.choice([self.both, self.writer]), data, offset)
        self.wanted[offset : offset + len(data)] = data

    def truncate(self, data: bytes) -> None:
        size = self.near_end() + len(data)
        os.ftruncate(self.chance.choice([self.both, self.writer]), size)
        self.wanted = self.wanted[:size].ljust(size, b"\0")

    def sync(self, _: bytes) -> None:
        os.fsync(self.both)

    def compare(self, _: bytes) -> None:
        assert ctypes.string_at(self.at, len(self.wanted)) == self.wanted
        assert os.fstat(self.both).st_size == len(self.wanted)

    def run(self) -> None:
        steps = [self.append, self.compare] * 3 + [self.write, self.truncate, self.sync]
        for i in range(STEPS):
            self.chance.choice(steps)(bytes([ord("A") + i]) * self.chance.choice([1, 4, 30]))
        libc.munmap(ctypes.c_void_p(self.at), MAPPED)
        for fd in self.chance.sample([self.both, self.appender, self.writer], 3):
            os.close(fd)
        assert self.path.read_bytes() == self.wanted


def main() -> None:
    first, programs = int(sys.argv[1]), int(sys.argv[2])
    for seed in range(first, first + programs):
        try:
            Program(seed, Path(sys.argv[3], f"appends-{seed}")).run()
        except AssertionError:
            print(f"seed {seed}:", file=sys.stderr)
            raise


if __name__ == "__main__":
    main()
