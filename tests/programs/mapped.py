"""mapped.py flock|lockf ROUNDS DIRECTORY...: processes count in a shared mapping.

Each DIRECTORY is the same one, as some member shows it. Each gets a process, and there are at least
three. With lockf each counter has a lock of its own. The processes race to create the file. It
grows meanwhile, and another process asks for its size. No step may be lost.
"""

import fcntl
import mmap
import multiprocessing
import os
import sys
from multiprocessing.synchronize import Barrier

COUNTERS = 4
SIZE = 8  # of a counter


def lock(fd: int, how: str, counter: int, operation: int) -> None:
    if how == "flock":
        fcntl.flock(fd, operation)
    else:
        fcntl.lockf(fd, operation, SIZE, counter * SIZE)


def count(path: str, how: str, rounds: int, opened: Barrier) -> None:
    os.setsid()
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    opened.wait()
    lock(fd, how, 0, fcntl.LOCK_EX)
    if os.fstat(fd).st_size == 0:
        os.write(fd, bytes(COUNTERS * SIZE))
    lock(fd, how, 0, fcntl.LOCK_UN)
    counters = memoryview(mmap.mmap(fd, COUNTERS * SIZE)).cast("Q")
    for _ in range(rounds):
        for counter in range(COUNTERS):
            lock(fd, how, counter, fcntl.LOCK_EX)
            counters[counter] += 1
            if counter == 0:  # its lock also guards the end of the file
                size = os.fstat(fd).st_size
                if size % 2:
                    os.ftruncate(fd, size + 1)
                os.pwrite(fd, b".", size)
            lock(fd, how, counter, fcntl.LOCK_UN)


def main() -> None:
    how, rounds = sys.argv[1], int(sys.argv[2])
    paths = [directory + "/counters" for directory in sys.argv[3:]]
    n_processes = max(3, len(paths))
    opened = multiprocessing.Barrier(n_processes)
    processes = [
        multiprocessing.Process(target=count, args=(paths[i % len(paths)], how, rounds, opened))
        for i in range(n_processes)
    ]
    for process in processes:
        process.start()
    while any(process.is_alive() for process in processes):
        for path in paths:
            os.path.exists(path)
    assert not any(process.exitcode for process in processes)
    steps = n_processes * rounds
    for path in paths:
        with open(path, "rb") as file:
            counters, rest = list(memoryview(file.read(COUNTERS * SIZE)).cast("Q")), file.read()
        assert (counters, rest) == ([steps] * COUNTERS, b"." * steps), (counters, rest, steps)


if __name__ == "__main__":
    main()
