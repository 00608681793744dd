"""bounded.py SECONDS BOUND WRITTEN READ...: reads are never older than BOUND seconds.

A thread counts up in the file WRITTEN. Each READ is the same file on another mount. A read may
fail, but must not show less than what had been written BOUND seconds before it began.
"""

import bisect
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

seconds, bound = map(float, sys.argv[1:3])
written, *others = map(Path, sys.argv[3:])
end = time.monotonic() + seconds
returned: list[tuple[float, int]] = []  # when a write returned, and its number


def put(number: int) -> None:
    fd = os.open(written, os.O_WRONLY | os.O_CREAT)
    try:
        os.pwrite(fd, b"%012d" % number, 0)
        os.fsync(fd)
    finally:
        os.close(fd)
    returned.append((time.monotonic(), number))


def write() -> None:
    number = 0
    while time.monotonic() < end:
        number += 1
        try:
            put(number)
        except OSError:
            pass  # it may count or not
        time.sleep(0.02)


def read(path: Path) -> int:
    """How many reads succeeded."""
    count = 0
    while (begun := time.monotonic()) < end:
        time.sleep(0.005)
        try:
            seen = int(path.read_bytes())
        except OSError:
            continue
        place = bisect.bisect(returned, (begun - bound, 0))
        assert place == 0 or seen >= returned[place - 1][1], (
            path,
            seen,
            returned[place - 1],
            begun,
        )
        count += 1
    return count


put(0)
time.sleep(bound)  # then the file is there for all
with ThreadPoolExecutor(len(others) + 1) as pool:
    writer = pool.submit(write)
    counts = list(pool.map(read, others))
    writer.result()
assert len(returned) > 10 and min(counts) > 10, (len(returned), counts)
print(f"{len(returned)} writes; reads: {counts}")
