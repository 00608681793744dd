#!/usr/bin/env python3
"""The hunt: runs every test of several builds with new seeds, again and again, for some hours.

    hunt.py presets                  names the builds that it needs
    hunt.py run BUILDS HOURS JOBS    BUILDS is the directory that has them

`tests/run.sh long` calls it. It goes on after a failure. BUILDS/hunt/ keeps the output of each
test that failed, and a journal of all runs. The test that has run least often comes next, so short
hunts continue each other. The exit status is 1 if a test failed.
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
from typing import Iterable, NamedTuple

FAULTS = "/test_(kill|flip|syscall)/"

# Which tests each preset runs, as options of ctest. Earlier presets have their turn first.
PLAN: dict[str, list[str]] = {
    "dev": [],
    "fuzz": ["-L", "fuzz"],
    # The thread sanitizer cannot follow a test that forks while members run.
    "tsan": [
        "-R",
        "^(mount/|replica/|cluster/(three|programs)$)",
        "-E",
        "old_copy_stops|" + FAULTS,
    ],
    "shipped": ["-LE", "long|lint"],
    "asan": ["-LE", "lint|fuzz|guest"],
}


# These tests are few and slow, and see what no other test does. One job is theirs, by turns.
RESERVED = ("power/", "guest/")


class Test(NamedTuple):
    preset: str
    name: str


class Run(NamedTuple):
    test: Test
    seed: int
    line: str  # the shell command that repeats it
    passed: bool
    seconds: float
    output: bytes


def tests_of(builds: Path, preset: str) -> list[Test]:
    command = ["ctest", "--test-dir", str(builds / preset), "--show-only=json-v1", *PLAN[preset]]
    listing = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    if not listing["tests"]:
        raise SystemExit(f"the build {preset} has no tests")
    return [Test(preset, test["name"]) for test in listing["tests"]]


def run_test(builds: Path, test: Test) -> Run:
    seed = random.randrange(1, 10**9)
    settings = [f"QFS_SEED={seed}"]
    if test.preset != "shipped":  # the release build runs the everyday tests as they are
        settings.append("QFS_LONG=1")
    if "TMPDIR" in os.environ:
        settings.append("TMPDIR=" + os.environ["TMPDIR"])
    command = ["env", *settings, "ctest", "--test-dir", str(builds / test.preset)]
    command += ["-R", f"^{test.name}$", "--output-on-failure", "--no-tests=error"]
    begun = time.monotonic()
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    seconds = time.monotonic() - begun
    return Run(test, seed, shlex.join(command), done.returncode == 0, seconds, done.stdout)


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
        self.tests = [test for preset in PLAN for test in tests_of(builds, preset)]
        random.shuffle(self.tests)
        self.runs = 0
        self.failures: list[str] = []

    def take_next(self, running: Iterable[Test]) -> Test:
        order = list(PLAN)
        reserved = not any(test.name.startswith(RESERVED) for test in running)
        if self.jobs == 1:  # the only job serves both kinds
            reserved = self.runs % 10 == 0
        test = min(
            (test for test in self.tests if test.name.startswith(RESERVED) == reserved),
            key=lambda test: (
                self.turns[test],
                order.index(test.preset),
                not test.name.startswith(RESERVED[0]),
            ),
        )
        self.turns[test] += 1
        return test

    def record(self, run: Run) -> None:
        verdict = "passed" if run.passed else "FAILED"
        line = f"{run.test.preset} {run.test.name} seed={run.seed} {run.seconds:.0f}s {verdict}"
        with self.journal.open("a") as journal:
            print(line, file=journal)
        self.runs += 1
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
        untried = sum(1 for test in self.tests if not self.turns[test])
        print(f"== {self.runs} runs, {len(self.failures)} failed")
        print(f"== {untried} of {len(self.tests)} tests have not had a turn yet")
        for failure in self.failures:
            print(failure)


def main(arguments: list[str]) -> int:
    if arguments == ["presets"]:
        print(*PLAN)
        return 0
    if len(arguments) != 4 or arguments[0] != "run":
        raise SystemExit(__doc__)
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
