#!/usr/bin/python3
"""path_costs.py QUORUMFS TREELOAD [DIVISOR]: what a question about a path costs as the tree grows.

It measures with 2,000 files and 100,000 revisions, and with ten times both. DIVISOR makes the numbers
of revisions smaller. Figures are the least of five runs, in ms of processor time of the command and
the daemon together. Run it as root, with TMPDIR on a tmpfs."""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from processor import least_ms, status

QUORUMFS, TREELOAD = os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2])
DIVISOR = int(sys.argv[3]) if len(sys.argv) > 3 else 1


def run(arguments: str) -> None:
    subprocess.run([QUORUMFS, *arguments.split()], check=True, stdout=subprocess.DEVNULL)


def cost(arguments: str) -> float:
    return least_ms([QUORUMFS, *arguments.split()], 5)


def grow(files: int, revisions: int) -> dict[str, float]:
    for i in range(len(os.listdir("m/large")), files):
        Path(f"m/large/{i}").write_text("good")
    while status("revision") < revisions:
        load = [TREELOAD, "kept", "-n", "32", "-d", "1", "m/busy"]
        subprocess.run(load, check=True, stdout=subprocess.DEVNULL)
    large_log = cost("log -n 1 ./m/large")
    Path("bad").write_text(f"bad{files}")
    run("publish bad ./m/large/0")  # a write or a put would leave rollback in doubt
    after_load = cost("rollback -n ./m/large")
    time.sleep(61)  # rollback searches the last minute for earlier steps of a save
    good = status("revision")
    Path("m/large/1").write_text(f"bad {files}")
    return {
        "log -n 1, quiet path": cost("log -n 1 ./m/quiet"),
        "diff, quiet path": cost("diff ./m/quiet"),
        "rollback -n, quiet path": cost("rollback -n ./m/quiet"),
        "rollback -n of one file among all": cost("rollback -n ./m/large"),
        "the same just after all the writes": after_load,
        "the same with REV": cost(f"rollback -n ./m/large {good}"),
        "log -n 1 of all files, when quiet": large_log,
    }


def main() -> None:
    for name in "quiet", "large", "busy":
        os.mkdir(f"m/{name}")
    for value in "good", "bad":
        Path("m/quiet/file").write_text(value)
    usual, tenfold = grow(2000, 100_000 // DIVISOR), grow(20_000, 1_000_000 // DIVISOR)
    print(f"{'':36} usual tenfold  ratio")
    for name, ms in usual.items():
        print(f"{name:36}{ms:6.0f}{tenfold[name]:8.0f}{tenfold[name] / ms:7.1f}")


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    run("mount data m")
    try:
        main()
    finally:
        run("stop ./m")
