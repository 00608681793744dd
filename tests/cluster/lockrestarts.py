"""lockrestarts.py ROUNDS A B PIDFILE FLAG: restarts of B while its waiters get their locks.

A holds 40 locks, and a thread on B waits for each. A gives them back in turn, and B's daemon gets
SIGHUP in between. The caller starts the next daemon when the file FLAG appears, and removes it.
Then no waiter may believe that it has a lock which A can take.
"""

import errno
import fcntl
import os
import random
import select
import signal
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

FILES = 40
Lock = Callable[[int, int], object]
LOCKS: list[Lock] = [fcntl.flock, fcntl.lockf]


def await_condition(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"not in time: {what}"
        time.sleep(0.002)


def count(mount: str, state: str) -> int:
    with open(f"{mount}/.quorum/holders") as holders:
        return sum(line.split("\t")[2] == state for line in holders)


def take(lock: Lock, fd: int, how: int) -> int:
    """Returns 0 or the errno."""
    try:
        lock(fd, how)
        return 0
    except OSError as e:
        return e.errno or -1


def is_lost(fd: int) -> bool:
    poll = select.poll()
    poll.register(fd, select.POLLIN)
    return any(events & select.POLLERR for _, events in poll.poll(0))


def one_round(lock: Lock, a: str, b: str, pidfile: str, flag: str) -> Counter[str]:
    ours = [os.open(f"{a}/r{i}", os.O_RDWR) for i in range(FILES)]
    theirs = [os.open(f"{b}/r{i}", os.O_RDWR) for i in range(FILES)]
    for fd in ours:
        lock(fd, fcntl.LOCK_EX)
    with open(pidfile) as text, ThreadPoolExecutor(FILES) as pool:
        daemon = int(text.read())
        waits = [pool.submit(take, lock, fd, fcntl.LOCK_EX) for fd in theirs]
        await_condition("all wait", lambda: count(a, "waits") == FILES)
        hup = random.randrange(FILES // 2)
        for i, fd in enumerate(ours):
            if i == hup:
                os.kill(daemon, signal.SIGHUP)
                open(flag, "w").close()
            lock(fd, fcntl.LOCK_UN)
        early = [w.done() and w.result() == 0 for w in waits]
        await_condition("the restart", lambda: not os.path.exists(flag))
        results = [w.result() for w in waits]
    for i, result in enumerate(results):
        assert result in (0, errno.ESHUTDOWN), f"a wait ends with {os.strerror(result)}"
        if result == 0:
            assert not is_lost(theirs[i]), f"r{i} is lost"
            second = take(lock, ours[i], fcntl.LOCK_EX | fcntl.LOCK_NB)
            assert second == errno.EAGAIN, f"r{i} has two holders"
    for fd in ours + theirs:
        os.close(fd)
    await_condition("all are free", lambda: count(a, "holds") == 0)
    return Counter("granted before" if is_early else "held up" for is_early in early)


def main() -> None:
    rounds, a, b, pidfile, flag = sys.argv[1:]
    random.seed(os.environ.get("QFS_SEED"))
    total: Counter[str] = Counter()
    mixed = 0
    for i in range(FILES):
        with open(f"{b}/r{i}", "w") as f:
            f.write("x")
    for n in range(int(rounds)):
        seen = one_round(LOCKS[n % 2], a, b, pidfile, flag)
        mixed += len(seen) == 2
        total += seen
    print(f"# {rounds} restarts, {mixed} of them between grants: {dict(total)}")
    assert mixed, "no restart came between two grants"


main()
