"""resumestorm.py DIR NAME MOUNT...: contends for locks while the caller restarts daemons.

On each mount one process takes each kind of lock, again and again until DIR/stop appears. Like
flock(1), it never asks whether it still has its lock. A lock of the local kernel is the judge.
Each holder appends a line to a file of the tree, and a byte to DIR/grants.
"""

import contextlib
import errno
import fcntl
import os
import random
import sys
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from typing import Callable, Iterator

KINDS = ["flock", "fcntl", "named", "open"]
# The manual lists these for calls that a restart or a crash meets.
EXPECTED = {errno.ECONNABORTED, errno.ESHUTDOWN, errno.ESTALE, errno.EIO, errno.ENOMEM}
LOCAL, NAME, *MOUNTS = sys.argv[1:]


@contextlib.contextmanager
def opened(path: str, flags: int) -> Iterator[int]:
    fd = os.open(path, flags)
    try:
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def locked(mount: str, kind: str) -> Iterator[None]:
    folder = mount if kind in ("flock", "fcntl") else f"{mount}/.quorum/locks"
    lock: Callable[[int, int], object] = fcntl.flock
    if kind == "fcntl":
        lock = fcntl.lockf
    with opened(f"{folder}/{NAME}.{kind}", os.O_RDONLY if kind == "named" else os.O_RDWR) as fd:
        if kind != "open":
            lock(fd, fcntl.LOCK_EX)
        yield
        if random.random() < 0.5:
            lock(fd, fcntl.LOCK_UN)


def append(path: str, line: str) -> None:
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, line.encode())
        os.fsync(fd)


def contend(mount: str, kind: str) -> list[str]:
    """Returns the lines that were acknowledged."""
    acknowledged = []
    while not os.path.exists(f"{LOCAL}/stop"):
        line = f"{os.getpid()} {time.monotonic_ns()}\n"
        try:
            with locked(mount, kind), opened(f"{LOCAL}/{kind}", os.O_CREAT) as judge:
                fcntl.flock(judge, fcntl.LOCK_EX | fcntl.LOCK_NB)
                time.sleep(random.expovariate(50))  # the job
                append(f"{mount}/{NAME}.{kind}.log", line)
                acknowledged.append(line)
                append(f"{LOCAL}/grants", ".")
        except OSError as e:
            if e.errno not in EXPECTED:
                what = "two holders" if e.errno == errno.EAGAIN else e
                print(f"{kind} on {mount}: {what}", flush=True)
                raise
    return acknowledged


def main() -> None:
    logs = [f"{MOUNTS[0]}/{NAME}.{kind}.log" for kind in KINDS]
    for log in logs:
        open(log, "w").close()
        open(log.removesuffix(".log"), "w").close()
    for mount in MOUNTS:
        open(f"{mount}/.quorum/revision").close()  # a reader catches up
    with ProcessPoolExecutor(len(MOUNTS) * len(KINDS)) as pool:
        jobs = [pool.submit(contend, mount, kind) for mount in MOUNTS for kind in KINDS]
        results = [job.result() for job in jobs]
    assert all(results), "a process has never got its lock"
    written: Counter[str] = Counter()
    for log in logs:
        with open(log) as lines:
            written.update(lines)
    assert max(written.values()) == 1, f"a line is doubled: {written.most_common(1)}"
    lost = [line for result in results for line in result if line not in written]
    assert not lost, f"acknowledged lines are lost: {lost}"
    print(f"# {sum(map(len, results))} grants with an acknowledged write")


if __name__ == "__main__":
    main()
