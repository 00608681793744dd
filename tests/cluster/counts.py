"""counts.py MOUNT DIRECTORY JOB...: prints how many requests each job costs, for one file.

DIRECTORY has the file f. For the jobs git and ls it is a work tree with many files.
"""

import os
import subprocess
import sys
from pathlib import Path
from typing import Callable

from warm import requests, warm_up

TIMES = 200


def read(path: Path) -> None:
    fd = os.open(path, os.O_RDONLY)
    os.read(fd, 4096)
    os.close(fd)


def put(path: Path) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(fd, b"value")
    os.close(fd)


CALLS: dict[str, Callable[[Path], object]] = {
    "stat": os.stat,
    "missing": lambda path: os.path.exists(f"{path}.not"),
    "read": read,
    "put": put,
}
SCANS = {"git": ["git", "--no-optional-locks", "status"], "ls": ["ls", "-l"]}


def count(mount: Path, directory: Path, job: str) -> float:
    n = TIMES if job in CALLS else len(os.listdir(directory))
    warm_up(mount, directory / "f")
    before = requests(mount)
    if job in SCANS:
        subprocess.run(SCANS[job], cwd=directory, check=True, stdout=subprocess.DEVNULL)
    else:
        for _ in range(n):
            CALLS[job](directory / "f")
    return (requests(mount) - before) / n


for name in sys.argv[3:]:
    print(name, f"{count(Path(sys.argv[1]), Path(sys.argv[2]), name):.2f}")
