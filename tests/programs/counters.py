"""Processes add to the number in the file `count`, under a lock on another file.

    counters.py WAY KIND ROUNDS TREE...

Each TREE gets a loop of ROUNDS processes. KIND is lockf or flock. WAY says when `count` is open:
  exit   the process leaves both files to its exit, which closes the lock file first
  late   it closes `count` after the unlock, when the next holder has had the lock
  early  it opens `count` before the lock
"""

import fcntl
import os
import sys
from concurrent.futures import ProcessPoolExecutor
from functools import partial


def add_one(way: str, kind: str, tree: str) -> None:
    change_lock = getattr(fcntl, kind)
    lock = os.open(f"{tree}/lock", os.O_RDWR | os.O_CREAT)
    if way != "early":
        change_lock(lock, fcntl.LOCK_EX)
    count = os.open(f"{tree}/count", os.O_RDWR)
    change_lock(lock, fcntl.LOCK_EX)
    os.pwrite(count, b"%d" % (int(os.read(count, 99)) + 1), 0)
    if way == "late":
        change_lock(lock, fcntl.LOCK_UN)
        change_lock(lock, fcntl.LOCK_SH)
    if way != "exit":
        os.close(count)


def loop(way: str, kind: str, rounds: int, tree: str) -> None:
    os.setsid()
    for _ in range(rounds):
        if (child := os.fork()) == 0:
            add_one(way, kind, tree)
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0


def main() -> None:
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    trees = sys.argv[4:]
    with ProcessPoolExecutor(len(trees), max_tasks_per_child=1) as pool:
        list(pool.map(partial(loop, sys.argv[1], sys.argv[2], int(sys.argv[3])), trees))


if __name__ == "__main__":
    main()
