#!/usr/bin/python3
"""diff.py QUORUMFS [--runs N]: `quorumfs diff` beside `git diff`, on large and on hard files.

Each compares two stored versions of one file of up to 1M, by turns. A time is the median of the
command's run time. Run it by tests/lib/alone.sh. It needs root and git."""

import argparse
import os
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

Lines = list[str]


def edited(lines: Lines, n_edits: int, pool: Lines) -> Lines:
    lines = lines.copy()
    for _ in range(n_edits):
        at = random.randrange(len(lines))
        lines[at : at + random.randrange(3)] = random.choices(pool, k=random.randrange(3))
    return lines


def shapes() -> Iterator[tuple[str, Lines, Lines]]:
    """The name of each case, and the two versions."""
    unique = [f"key.{i} = {i}" for i in range(50_000)]
    sources = sorted(Path(__file__).parents[2].glob("store/**/*.c"))
    code = "".join(path.read_text() for path in sources)[:900_000].splitlines()
    yield "100 lines, 3 edits", code[:100], edited(code[:100], 3, code)
    yield "source code, 1 edit", code, edited(code, 1, code)
    yield "source code, 2,000 edits", code, edited(code, 2000, code)
    yield "50,000 lines, all new", unique, [line.upper() for line in unique]
    yield "a block of 200 is moved", unique, unique[200:40_000] + unique[:200] + unique[40_000:]
    yield "the halves are swapped", unique, unique[25_000:] + unique[:25_000]
    yield "reversed", unique, unique[::-1]
    yield "shuffled", unique, random.sample(unique, len(unique))
    for n in (3000, 500_000):
        bits = random.choices("ab", k=n)
        yield f"{n:,} random bits", bits, random.choices("ab", k=n)
    yield "500,000 bits, 5,000 edits", bits, edited(bits, 5000, ["a", "b"])
    yield "two periods", list("ab" * 250_000), list("aab" * 166_000)
    yield "long runs", (["a"] * 999 + ["b"]) * 500, (["a"] * 700 + ["b", "b"]) * 700


def run(*command: str) -> tuple[float, bytes]:
    began = time.perf_counter()
    output = subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout
    return time.perf_counter() - began, output


def compare(program: str, n_runs: int) -> None:
    run("git", "init", "-q", "repo")
    git = ["git", "-C", "repo"]
    print(f"{'':28} {'ms':>8} {'git, ms':>8} {'ratio':>6} {'lines':>8} {'of git':>8}")
    for name, *versions in shapes():
        trees = []
        for lines in versions:
            for top in ("mnt", "repo"):
                Path(top, "f").write_text("\n".join(lines) + "\n")
            run(*git, "add", "f")
            trees.append(run(*git, "write-tree")[1].decode().strip())
        commands = [program, "diff", "head-1", "mnt/f"], [*git, "diff", *trees]
        results = list(zip(*([run(*command) for command in commands] for _ in range(n_runs))))
        ours, gits = (1000 * statistics.median(took for took, _ in runs) for runs in results)
        counts = "".join(f" {len(runs[0][1].splitlines()):8}" for runs in results)
        print(f"{name:28} {ours:8.1f} {gits:8.1f} {ours / gits:6.2f}{counts}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=lambda path: str(Path(path).resolve()))
    parser.add_argument("--runs", type=int, default=5)
    args = parser.parse_args()
    random.seed(1)
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        os.mkdir("mnt")
        run(args.program, "mount", "data", "mnt")
        try:
            compare(args.program, args.runs)
        finally:
            run("umount", "mnt")
            run("flock", "data/lock", "true")


main()
