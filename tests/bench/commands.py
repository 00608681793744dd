#!/usr/bin/python3
"""commands.py QUORUMFS [OTHER] [--runs N]: what commands cost on large trees.

It runs each beside a mount and with a token, by turns with git or another peer, and with the release
OTHER. A figure is the median of the processor time of the command and its daemon together.
Run it by tests/lib/alone.sh, since its ports are fixed. It needs root, git, rsync and pgrep."""

import argparse
import contextlib
import os
import resource
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

# The paths of a tree, and the lines of each file.
SHAPES = {
    "7,500 files in 2,500 directories": ([f"{i // 150}/{i // 3}/{i}" for i in range(7500)], 10),
    "1,000 files of 400 lines in one directory": ([str(i) for i in range(1000)], 400),
}
ROWS = {
    "diff": "git diff",
    "diff --json": "git diff --name-status",
    "rollback of all": "git revert",
    "rollback of rm -r": "git revert",
    "rm -r": "rm -r",
    "ls -r --json": "find -ls",
    "publish, all changed": "git commit",
    "publish, none changed": "rsync -c",
}
Steps = Iterator[tuple[str, str]]  # a row, or "" for a step that is not measured, and its command


def run(command: str) -> None:
    done = subprocess.run(command.split(), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    assert done.returncode == 0, (command, done.stderr)


def write_tree(top: str, paths: list[str], n_lines: int) -> None:
    for name in paths:
        path = Path(top, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(f"{name}.{i} = {i % 50 or top}\n" for i in range(n_lines)))


def seconds_of(pid: int) -> float:
    """Of a process with its children. The clock is that of clock_getcpuclockid(3)."""
    seconds = 0.0
    with contextlib.suppress(OSError):  # it has just ended
        seconds = time.clock_gettime((~pid << 3) | 2)
    found = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True).stdout
    return seconds + sum(seconds_of(int(child)) for child in found.split())


class Member:
    def __init__(self, stack: contextlib.ExitStack, program: str, name: str, port: int) -> None:
        self.program, self.name = os.path.abspath(program), name
        os.mkdir(name)
        run(f"{program} init {name}.data --closed yes --listen 127.0.0.1:{port}")
        words = [program, "mount", "-f", f"{name}.data", name]
        self.daemon = stack.enter_context(subprocess.Popen(words, stderr=subprocess.DEVNULL))
        stack.callback(self.daemon.terminate)
        deadline = time.monotonic() + 60
        while not os.path.exists(f"{name}/.quorum/revision"):
            assert time.monotonic() < deadline, f"{program} does not mount"
            time.sleep(0.05)
        run(f"{program} token create b --publish b -o {name}.token --mount {name}")

    def metric(self, name: str) -> int:
        metrics = Path(self.name, ".quorum/metrics").read_text()
        return int(metrics.split(f"\nquorumfs_{name} ")[1].split()[0])

    def counters(self) -> tuple[float, int]:
        """The replay for inotify goes on after a command, and belongs to its cost."""
        while self.metric("replay_waiting"):
            time.sleep(0.1)
        requests = self.metric("requests_total")
        return seconds_of(self.daemon.pid), requests

    def steps(self, way: str) -> Steps:
        """They begin and end without the directory."""
        q = f"{self.program} {way}"
        yield "", f"{q} publish old b/tree"
        old = Path(self.name, ".quorum/revision").read_text()
        yield "publish, none changed", f"{q} publish old b/tree"
        yield "publish, all changed", f"{q} publish new b/tree"
        yield "diff", f"{q} diff {old} b/tree"
        yield "diff --json", f"{q} diff --json {old} b/tree"
        yield "ls -r --json", f"{q} ls -r --json b/tree"
        yield "rollback of all", f"{q} rollback b/tree"
        yield "rm -r", f"{q} rm -r b/tree"
        yield "rollback of rm -r", f"{q} rollback b/tree"
        yield "", f"{q} rm -r b/tree"


def peer_steps() -> Steps:
    git = "git -C git -c user.name=b -c user.email=b@localhost -c gc.auto=0"
    yield from (("", c) for c in ["git init -q git", "cp -a old git/tree", f"{git} add ."])
    yield "", f"{git} commit -qm old"
    yield "publish, none changed", "rsync -rc old/ git/tree"
    yield "", "cp -rT new git/tree"
    yield "publish, all changed", f"{git} commit -qam new"
    yield "diff", f"{git} diff HEAD~ HEAD"
    yield "diff --json", f"{git} diff --name-status HEAD~ HEAD"
    yield "ls -r --json", "find git/tree -ls"
    yield "rollback of all", f"{git} revert --no-edit HEAD"
    yield "rm -r", "rm -r git/tree"
    yield "", f"{git} commit -qam gone"
    yield "rollback of rm -r", f"{git} revert --no-edit HEAD"
    yield "", "rm -rf git"


def seconds_of_command(command: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    run(command)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime


def measure(steps: Steps, member: Member | None) -> Iterator[tuple[str, float, int]]:
    after = member.counters() if member else (0, 0)
    for row, command in steps:
        seconds = seconds_of_command(command)
        before, after = after, member.counters() if member else (0, 0)
        yield row, seconds + after[0] - before[0], after[1] - before[1]


def print_table(columns: dict[str, tuple[Callable[[], Steps], Member | None]], runs: int) -> None:
    seconds: dict[tuple[str, str], list[float]] = defaultdict(list)
    requests: dict[tuple[str, str], list[int]] = defaultdict(list)
    for _ in range(runs):
        for column, (steps, member) in columns.items():
            for row, used, n in measure(steps(), member):
                seconds[row, column].append(used)
                requests[row, column].append(n)
    print("| seconds", *columns, "mount / token", "mount / peer", "the peer |", sep=" | ")
    print("| --- " * (len(columns) + 4) + "|")
    for row, peer in ROWS.items():
        median = {column: statistics.median(seconds[row, column]) for column in columns}
        cells = {column: f"{figure:.2f}" for column, figure in median.items()}
        for column in (column for column in columns if "mount" in column):
            cells[column] += f" ({statistics.median_low(requests[row, column]):,} requests)"
        ratios = [f"{median['mount'] / median[column]:.1f}" for column in ("token", "peer")]
        print(f"| {row}", *cells.values(), *ratios, f"{peer} |", sep=" | ", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs", nargs="+", type=lambda word: os.path.abspath(word))
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    for title, shape in SHAPES.items():
        with tempfile.TemporaryDirectory() as scratch, contextlib.ExitStack() as stack:
            os.chdir(scratch)
            write_tree("old", *shape)
            write_tree("new", *shape)
            columns: dict[str, tuple[Callable[[], Steps], Member | None]] = {}
            for program, prefix in zip(options.programs, ["", "other: "]):
                for way, option in ("mount", "--mount={}"), ("token", "--token-file={}.token"):
                    name = f"q{len(columns)}"  # a token's member has a mount that nobody looks at
                    member = Member(stack, program, name, 7500 + len(columns))
                    columns[prefix + way] = partial(member.steps, option.format(name)), member
            print(f"\n{title}\n")
            print_table(columns | {"peer": (peer_steps, None)}, options.runs)


main()
