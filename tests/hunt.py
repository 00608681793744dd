#!/usr/bin/env python3
"""The hunt: runs every test of several builds with new seeds, again and again, for some hours.

    hunt.py presets                  names the builds that it needs
    hunt.py run BUILDS HOURS JOBS    BUILDS is the directory that has them

`tests/run.sh long` calls it. It goes on after a failure. BUILDS/hunt/ keeps the output of each
test that failed, and a journal of all runs. The builds share the time. In each, the test that has
run least often comes next, so short hunts continue each other. In the end it prints the branch
coverage of each room. The exit status is 1 if a test failed.
"""

import collections
import concurrent.futures
import json
import os
import random
import shlex
import subprocess
import sys
import time
from pathlib import Path
from typing import Collection, NamedTuple

ROOMS = ("store", "replica", "fs")
FAULTS = "/test_(kill|flip|syscall)/"

# Which tests each preset runs, as options of ctest.
PLAN: dict[str, list[str]] = {
    "dev": [],
    "fuzz": ["-L", "fuzz"],
    # The thread sanitizer cannot follow a test that forks while members run.
    "tsan": [
        "-R",
        "^(mount/|replica/|unit/store/(checkpoint|life)$|cluster/(three|programs|busy)$)",
        "-E",
        "old_copy_stops|" + FAULTS,
    ],
    "shipped": ["-LE", "long|lint"],
    "asan": ["-LE", "lint|fuzz|guest", "-E", "canaries"],
    "coverage": ["-LE", "long|lint|guest"],
}
SHARES = {"dev": 4, "coverage": 2}  # of the time; each other build has one share
EVERYDAY = ("shipped", "coverage")  # these builds run the everyday tests as they are


# These tests are few and slow, and see what no other test does. One job is theirs, by turns.
RESERVED = ("power/", "guest/", "kubernetes/")
# These tests limit times and need all processors. No other test runs beside them.
ALONE = ("cluster/budget", "cluster/busy", "cluster/canaries", "cluster/fleet")


class Test(NamedTuple):
    preset: str
    name: str

    def runs_alone(self) -> bool:
        return self.name in ALONE and self.preset not in EVERYDAY

    def group(self) -> str:
        """Groups take turns. They are the builds, each kernel, the power failures and Kubernetes."""
        if self.name.startswith("guest/"):
            return self.name.split("-")[0]
        return self.name.split("/")[0] if self.name.startswith(RESERVED) else self.preset


class Run(NamedTuple):
    test: Test
    seed: int
    line: str  # the shell command that repeats it
    passed: bool
    seconds: float
    output: bytes


def chosen_presets() -> list[str]:
    presets = os.environ.get("PRESETS", "").split() or list(PLAN)
    for preset in presets:
        if preset not in PLAN:
            raise SystemExit(f'PRESETS has "{preset}": allowed are {", ".join(PLAN)}')
    return presets


def tests_of(builds: Path, preset: str) -> list[Test]:
    command = ["ctest", "--test-dir", str(builds / preset), "--show-only=json-v1", *PLAN[preset]]
    listing = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    if not listing["tests"]:
        raise SystemExit(f"the build {preset} has no tests")
    return [Test(preset, test["name"]) for test in listing["tests"]]


def run_test(builds: Path, test: Test) -> Run:
    seed = random.randrange(1, 10**9)
    settings = [f"QFS_SEED={seed}"]
    if test.preset not in EVERYDAY:
        settings.append("QFS_LONG=1")
    if "TMPDIR" in os.environ:
        settings.append("TMPDIR=" + os.environ["TMPDIR"])
    command = ["env", *settings, "ctest", "--test-dir", str(builds / test.preset)]
    command += ["-R", f"^{test.name}$", "--output-on-failure", "--no-tests=error"]
    begun = time.monotonic()
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    seconds = time.monotonic() - begun
    return Run(test, seed, shlex.join(command), done.returncode == 0, seconds, done.stdout)


def share_counters(build: Path) -> None:
    """Tests run programs as other users. These complain if they cannot write gcov's counters."""
    for notes in build.rglob("*.gcno"):
        counters = notes.with_suffix(".gcda")
        if counters.exists() and counters.stat().st_mtime < notes.stat().st_mtime:
            counters.unlink()  # they are of an earlier build
        counters.touch()
        counters.chmod(0o666)


def branch_coverage(build: Path, room: str) -> str:
    """Counts all runs since the build. A process that is killed counts nothing."""
    counters = [path for path in (build / room).rglob("*.gcda") if path.stat().st_size]
    notes = [str(path) for path in counters if ".pb-c." not in path.name]
    if not notes:
        return "no test has counted its branches"
    command = ["gcov", "--branch-probabilities", "--json-format", "--stdout", *notes]
    taken = [
        branch["count"] > 0
        for report in subprocess.run(command, check=True, capture_output=True).stdout.splitlines()
        for file in json.loads(report)["files"]
        for line in file["lines"]
        for branch in line["branches"]
    ]
    return f"the everyday tests took {sum(taken) / len(taken):.0%} of {len(taken)} branches"


class Hunt:
    def __init__(self, builds: Path, jobs: int) -> None:
        self.builds = builds
        self.jobs = jobs
        self.folder = builds / "hunt"
        self.folder.mkdir(exist_ok=True)
        self.journal = self.folder / "journal"
        self.journal.touch()
        lines = self.journal.read_text().splitlines()
        self.turns = collections.Counter(Test(*line.split()[:2]) for line in lines)
        self.tests = [test for preset in chosen_presets() for test in tests_of(builds, preset)]
        random.shuffle(self.tests)
        self.spent: dict[str, float] = collections.defaultdict(float)  # seconds, by group
        self.runs = 0
        self.failures: list[str] = []

    def take_next(self, running: Collection[Test]) -> Test:
        busy = collections.Counter(test.group() for test in running)

        def used(group: str) -> float:
            return (self.spent[group] + 60 * busy[group]) / SHARES.get(group, 1)

        reserved = not any(test.name.startswith(RESERVED) for test in running)
        if self.jobs == 1:  # the only job serves both kinds
            reserved = self.runs % 10 == 0
        reserved = reserved and any(test.name.startswith(RESERVED) for test in self.tests)
        test = min(
            (
                t
                for t in self.tests
                if t.name.startswith(RESERVED) == reserved and not t.runs_alone()
            ),
            key=lambda test: (self.turns[test], used(test.group()), test.preset != "dev"),
        )
        self.turns[test] += 1
        return test

    def record(self, run: Run) -> None:
        verdict = "passed" if run.passed else "FAILED"
        line = f"{run.test.preset} {run.test.name} seed={run.seed} {run.seconds:.0f}s {verdict}"
        with self.journal.open("a") as journal:
            print(line, file=journal)
        self.runs += 1
        self.spent[run.test.group()] += run.seconds
        if not run.passed:
            log = (
                self.folder / f"{run.test.preset}-{run.test.name.replace('/', '-')}-{run.seed}.log"
            )
            log.write_bytes(run.line.encode() + b"\n" + run.output)
            line += f"\n    output: {log}\n    repeat: {run.line}"
            self.failures.append(line)
        print(line, flush=True)

    def go(self, hours: float) -> None:
        """Begins tests until the time is over, and waits for those that still run."""
        end = time.monotonic() + hours * 3600
        running: dict[concurrent.futures.Future[Run], Test] = {}
        for test in self.tests:
            if test.runs_alone():
                self.turns[test] += 1
                self.record(run_test(self.builds, test))
        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            while True:
                while len(running) < self.jobs and time.monotonic() < end:
                    test = self.take_next(running.values())
                    running[pool.submit(run_test, self.builds, test)] = test
                if not running:
                    return
                done, _ = concurrent.futures.wait(running, return_when="FIRST_COMPLETED")
                for future in done:
                    del running[future]
                    self.record(future.result())

    def report(self) -> None:
        print(f"== {self.runs} runs, {len(self.failures)} failed")
        for group in sorted({test.group() for test in self.tests}):
            tried = [self.turns[test] > 0 for test in self.tests if test.group() == group]
            print(f"== {group}: {sum(tried)} of {len(tried)} tests have had a turn")
        for room in ROOMS:
            print(f"== {room}: {branch_coverage(self.builds / 'coverage', room)}")
        for failure in self.failures:
            print(failure)


def main(arguments: list[str]) -> int:
    if arguments == ["presets"]:
        print(*chosen_presets())
        return 0
    if len(arguments) != 4 or arguments[0] != "run":
        raise SystemExit(__doc__)
    share_counters(Path(arguments[1], "coverage"))
    hunt = Hunt(Path(arguments[1]), int(arguments[3]))
    try:
        hunt.go(float(arguments[2]))
    except KeyboardInterrupt:  # the terminal has ended the running tests, too: they do not count
        return 130
    finally:
        hunt.report()
    return 1 if hunt.failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
