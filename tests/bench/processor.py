"""Processor time of commands and of the daemon, whose mount is ./m."""

import resource
import subprocess
import time
from pathlib import Path


def status(field: str) -> int:
    lines = Path("m/.quorum/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field + ":"))


def daemon_ms() -> float:
    clock = ~status("pid") << 3 | 2  # as clock_getcpuclockid(3) makes it
    return 1000 * time.clock_gettime(clock)


def used_ms() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (children.ru_utime + children.ru_stime) + daemon_ms()


def least_ms(command: list[str], runs: int) -> float:
    costs = []
    for _ in range(runs):
        before = used_ms()
        subprocess.run(command, check=True, capture_output=True)
        costs.append(used_ms() - before)
    return min(costs)
