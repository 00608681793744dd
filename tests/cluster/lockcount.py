"""lockcount.py END MOUNT...: counts under locks on all mounts, until the file END exists.

Each mount has two processes for each kind of lock. A process reads a counter under the lock, and
writes the next number. A count is acknowledged if all of its calls have returned 0.
No two acknowledged counts may have the same number, and a counter
never goes back. In the end each process has to count once more: a lock that is stuck stops that.
"""

import errno
import fcntl
import multiprocessing
import os
import sys
import time
from typing import Callable

WIDTH = 12
LAST_TURN_SECONDS = 180
EXPECTED = {
    errno.ESTALE,
    errno.ETIMEDOUT,
    errno.ENOSPC,
    errno.ESHUTDOWN,
    errno.ECONNABORTED,
    errno.ENOMEM,  # of a lookup, as the daemon crashes
    errno.ENOTCONN,
}


def count_in_file(path: str, lock: Callable[[int, int], object]) -> int:
    fd = os.open(path, os.O_RDWR)
    try:
        lock(fd, fcntl.LOCK_EX)
        number = int(os.pread(fd, WIDTH, 0)) + 1
        os.pwrite(fd, b"%0*d" % (WIDTH, number), 0)
        os.fsync(fd)
        if number % 2:
            lock(fd, fcntl.LOCK_UN)
        return number
    finally:
        os.close(fd)


def count_by_flock(mount: str) -> int:
    return count_in_file(f"{mount}/flock", fcntl.flock)


def count_by_fcntl(mount: str) -> int:
    return count_in_file(f"{mount}/fcntl", fcntl.lockf)


def count_by_name(mount: str) -> int:
    """A named lock fences nothing. So the count holds only if the lock is still held afterwards.

    A former holder may write late. It writes to a name of its own number, which lowers no count.
    """
    lock = os.open(f"{mount}/.quorum/locks/count", os.O_WRONLY)
    try:
        numbers = sorted(int(name) for name in os.listdir(f"{mount}/named"))
        number = numbers[-1] + 1
        os.close(os.open(f"{mount}/named/{number}", os.O_WRONLY | os.O_CREAT))
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        for old in numbers[:-1]:
            os.unlink(f"{mount}/named/{old}")
        return number
    finally:
        os.close(lock)


KINDS = {"flock": count_by_flock, "fcntl": count_by_fcntl, "named": count_by_name}


def work(kind: str, mount: str, end: str) -> list[int]:
    counted: list[int] = []
    while True:
        is_last = os.path.exists(end)
        try:
            counted.append(KINDS[kind](mount))
            if is_last:
                return counted
        except OSError as e:
            if e.errno not in EXPECTED and (kind, e.errno) != ("named", errno.ENOENT):
                raise
            time.sleep(0.05)


def judge(kind: str, lists: list[list[int]]) -> None:
    numbers = sorted(n for counted in lists for n in counted)
    twice = sorted({a for a, b in zip(numbers, numbers[1:]) if a == b})
    assert not twice, f"{kind}: counted twice: {twice[:10]}"
    assert all(c == sorted(c) for c in lists), f"{kind}: the counter went back"
    fewest = min(len(counted) for counted in lists)
    print(f"# {kind}: {len(numbers)} counts up to {numbers[-1]}, at least {fewest} by each")


def main() -> None:
    end, *mounts = sys.argv[1:]
    for kind in "flock", "fcntl":
        with open(f"{mounts[0]}/{kind}", "w") as f:
            f.write("0" * WIDTH)
    os.makedirs(f"{mounts[0]}/named")
    open(f"{mounts[0]}/named/0", "w").close()
    for mount in mounts:
        open(f"{mount}/.quorum/revision").close()
    with multiprocessing.Pool(len(KINDS) * len(mounts) * 2) as pool:
        jobs = {k: [pool.apply_async(work, (k, m, end)) for m in mounts * 2] for k in KINDS}
        every = [job for of_kind in jobs.values() for job in of_kind]
        while not os.path.exists(end) and not any(job.ready() for job in every):
            time.sleep(0.1)
        for job in every:
            if job.ready():
                job.get()
        deadline = time.monotonic() + LAST_TURN_SECONDS
        for job in every:
            job.wait(max(0, deadline - time.monotonic()))
        if not all(job.ready() for job in every):
            sys.exit("waiters are left:\n" + open(f"{mounts[0]}/.quorum/holders").read())
        for kind, of_kind in jobs.items():
            judge(kind, [job.get() for job in of_kind])


main()
