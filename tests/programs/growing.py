"""growing.py FILES DIRECTORY: one process appends to a file while others count in its last page.

Each process holds a lock on its own bytes. The kernel zeroes a mapped page behind the end of the
file, and these zeros must not replace appended bytes. The zeros that the appender itself stores
through its mapping must stay. For every second file, another process keeps asking for the size.
"""

import ctypes
import fcntl
import mmap
import multiprocessing
import os
import sys
from multiprocessing.synchronize import Barrier, Event

COUNTERS = 2
SIZE = 8  # of a counter
HEADER = COUNTERS * SIZE
APPENDS_PER_FILE = 300  # they fit into one page
STEPS_PER_APPEND = 20  # of each counter, at most
SYNC_FILE_RANGE_WRITE = 2

libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
parent = os.getpid()
appends = multiprocessing.RawValue(ctypes.c_int)  # to the current file


def count(path: str, counter: int, started: Barrier, done: Event) -> None:
    os.setsid()
    fd = os.open(path, os.O_RDWR)
    fcntl.lockf(fd, fcntl.LOCK_EX, SIZE, counter * SIZE)
    counters = memoryview(mmap.mmap(fd, HEADER)).cast("Q")
    steps = counters[counter]
    started.wait()
    while not done.is_set() and os.getppid() == parent:
        if steps > STEPS_PER_APPEND * appends.value:
            done.wait(0.001)  # a stat waits until no changed page is left to commit
            continue
        assert counters[counter] == steps, f"the mapping has {counters[counter]}, not {steps}"
        counters[counter] += 1
        steps += 1
        zero = ctypes.c_int64(0)
        assert libc.sync_file_range(fd, zero, zero, SYNC_FILE_RANGE_WRITE) == 0
    fcntl.lockf(fd, fcntl.LOCK_UN, SIZE, counter * SIZE)
    stored = int.from_bytes(os.pread(os.open(path, os.O_RDONLY), SIZE, counter * SIZE), "little")
    assert stored == steps, (counter, stored, steps)


def look(path: str, done: Event) -> None:
    os.setsid()
    while not done.is_set() and os.getppid() == parent:
        os.stat(path)


def append(path: str, started: Barrier) -> bytes:
    """Returns what the file has to contain behind its header."""
    source = os.open(path + ".source", os.O_RDWR | os.O_CREAT)
    os.write(source, b".")
    fd = os.open(path, os.O_RDWR)
    fcntl.lockf(fd, fcntl.LOCK_EX, 0, HEADER)
    # The module mmap refuses a mapping that is longer than the file.
    access = mmap.PROT_READ | mmap.PROT_WRITE
    address = libc.mmap(None, mmap.PAGESIZE, access, mmap.MAP_SHARED, fd, ctypes.c_int64(0))
    page = (ctypes.c_uint8 * mmap.PAGESIZE).from_address(address)
    expected = bytearray()
    started.wait()
    for step in range(APPENDS_PER_FILE):
        end = HEADER + step
        appends.value = step + 1
        if step % 5 == 4:
            assert os.copy_file_range(source, fd, 1, 0, end) == 1
        else:
            fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND if step % 2 else 0)
            os.pwritev(fd, [b"."], end, os.RWF_DSYNC if step % 7 == 0 else 0)
            fcntl.fcntl(fd, fcntl.F_SETFL, 0)
        expected += b"."
        if step % 3 == 0:
            assert page[end] == ord("."), f"the mapping has {page[end]} at {end}"
            page[end] = expected[-1] = 0
    libc.munmap(ctypes.c_void_p(address), mmap.PAGESIZE)
    os.close(fd)
    os.close(source)
    return bytes(expected)


def grow(path: str, has_bystander: bool) -> None:
    with open(path, "wb") as new:
        new.write(bytes(HEADER))
    appends.value = 0
    started, done = multiprocessing.Barrier(COUNTERS + 1, timeout=60), multiprocessing.Event()
    processes = [
        multiprocessing.Process(target=count, args=(path, counter, started, done))
        for counter in range(COUNTERS)
    ]
    if has_bystander:
        processes.append(multiprocessing.Process(target=look, args=(path, done)))
    for process in processes:
        process.start()
    try:
        expected = append(path, started)
    finally:
        done.set()
    for process in processes:
        process.join()
    assert not any(process.exitcode for process in processes)
    with open(path, "rb") as file:
        found = file.read()[HEADER:]
    wrong = [(HEADER + i, a, b) for i, (a, b) in enumerate(zip(found, expected)) if a != b]
    assert found == expected, f"{len(found)} bytes; offset, found, expected: {wrong}"


if __name__ == "__main__":
    for number in range(int(sys.argv[1])):
        grow(f"{sys.argv[2]}/growing{number}", has_bystander=number % 2 == 1)
