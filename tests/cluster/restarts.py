"""restarts.py HERE FAR STATE SIGNAL: uses a directory while the daemon of HERE is restarted.

FAR is the same directory on another member. It ends when STATE/stop exists. A put that has returned
must be there, and no read may be torn. With the signal HUP no call may fail.
"""

import collections
import errno
import itertools
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Callable

here, far, state = map(Path, sys.argv[1:4])
AFTER_A_CRASH = {errno.ECONNABORTED, errno.ESTALE, errno.EINTR, errno.ENOMEM}
errors: collections.Counter[str] = collections.Counter()
faults: list[str] = []


def content(n: int) -> bytes:
    return b"%08d" % n * 64


def put(name: str, n: int) -> None:
    (here / name).write_bytes(content(n))
    assert (far / name).read_bytes() == content(n), "a put is lost"
    with open(state / "progress", "a") as progress:
        progress.write(".")


def replace(n: int) -> None:
    (here / "new").write_bytes(content(n))
    try:
        (here / "new").rename(here / "replaced")
    except OSError as error:
        # A crash right after the close makes the file count as one with lost writes, once.
        if sys.argv[4] == "HUP" or error.errno != errno.EIO:
            raise
        (here / "new").rename(here / "replaced")
    assert (far / "replaced").read_bytes() == content(n), "a rename is lost"


def read_slowly(name: str, _: int) -> None:
    with open(here / name, "rb", buffering=0) as file:
        seen = b"".join(file.read(16) for _ in range(32))
    assert seen == content(int(seen[:8])), "a read is torn"


def look_around(_: int) -> None:
    assert "a" in os.listdir(here / "listed")
    assert (here.parent / ".quorum/status").read_text()


def change_far_away(n: int) -> None:
    (far / f"far{n}").mkdir()
    (far / "theirs").write_bytes(content(n))


def repeat(job: Callable[[int], None]) -> tuple[int, float]:
    """Returns how often the job ran, and its longest time."""
    longest = 0.0
    for n in itertools.takewhile(lambda _: not (state / "stop").exists(), itertools.count(1)):
        begun = time.monotonic()
        try:
            job(n)
        except AssertionError as error:
            faults.append(f"{job}: {error}")
        except OSError as error:
            errors[errno.errorcode[error.errno]] += 1
            if sys.argv[4] == "HUP" or error.errno not in AFTER_A_CRASH:
                faults.append(f"{job}: {error}")
        longest = max(longest, time.monotonic() - begun)
        time.sleep(0.01)  # the pace of the load
    return n, longest


(here / "listed/a").mkdir(parents=True)
jobs: list[Callable[[int], None]] = [replace, look_around, change_far_away]
jobs += [partial(put, name) for name in "ab"]
for name in "a", "theirs", "replaced":
    (here / name).write_bytes(content(0))
    jobs.append(partial(read_slowly, name))
with ThreadPoolExecutor(len(jobs)) as pool:
    counts, times = zip(*pool.map(repeat, jobs))
print(f"# {sum(counts)} jobs, the longest {max(times):.2f} s, errors: {dict(errors)}")
print(*faults[:10], sep="\n", end="")
sys.exit(bool(faults))
