#!/usr/bin/env python3
"""The hunt: runs tests with new seeds and more rounds, and those that need chance or real time.

    hunt.py presets                  names the builds that `run` needs
    hunt.py run BUILDS JOBS HOURS    all tests of all builds, again and again
    hunt.py once BUILDS JOBS         each test of RISKS that has not yet passed on this commit

`tests/run.sh long` calls it, with the directory of the builds. It goes on after a failure.
BUILDS/hunt/ keeps the output of each test that failed, and a journal of all runs. The test that
has passed least often on this commit comes next, so short hunts continue each other. A test with
the label `timed` runs with nothing beside it. The exit status is 1 if a test failed, or if none
has passed on this commit.

A new seed could hide a rare fault. So `once` also repeats each seed that has failed on this commit,
until that seed has passed, and each report names all failures on this commit.
"""

import collections
import concurrent.futures
import hashlib
import json
import os
import random
import re
import shlex
import subprocess
import sys
import time
from pathlib import Path
from typing import Callable, Collection, NamedTuple

ROOT = Path(__file__).resolve().parent.parent
SOURCE_FOLDERS = ("fs", "replica", "store", "tests", "examples")
FAULTS = "/test_(kill|flip|syscall)/"

# Which tests each preset runs, as options of ctest.
PLAN: dict[str, list[str]] = {
    "dev": [],
    "fuzz": ["-L", "fuzz"],
    # The thread sanitizer cannot follow a test that forks while members run.
    "tsan": [
        "-R",
        "^(mount/|replica/|jobs/events$|unit/store/(checkpoint|life)$|cluster/(three|programs|busy)$)",
        "-E",
        "old_copy_stops|" + FAULTS,
    ],
    "shipped": ["-LE", "slow|long|lint"],
    "asan": ["-LE", "lint|fuzz|guest", "-E", "canaries"],
}
SHARES = {"dev": 4}  # of the time; each other build has one share
EVERYDAY = ("shipped",)  # these builds run the everyday tests as they are

# What `once` runs in the build `dev`, with the worst that can happen to users first.
RISKS = (
    "power/(cuts|log|releases).*",
    "crash/.*",
    "cluster/killed(-(one|two)-old)?",
    "cluster/upgrade",
    "cluster/rolling",
    "releases/(data-.*|again)",
    "sim/(three|five|one_grows|reads|locks|sick)-long",
    "model/.*-long",
    "tokens/(worlds|tokens|requests|faults)(-slow)?",
    "(tokens/proxies|cluster/nat)-timed",
    "fault/(copies|clocks|space|tokens)",
    "cluster/(linear|serializable|leases|locks|resume)-timed",
    "cluster/lockstorm",
    "cluster/behind-timed",
    "cluster/(links|oneway|thin|uplink)-timed",
    "cluster/(linear|serializable|links)-(one|two)-old(-timed)?",
    "fault/gray",
    "services/(patch_day-timed|path_units|watch_suites)",
    "jobs/(events|pairs)",
    "real/(programs|long)",
    "real/patroni-timed",
)

# These tests are few and slow, and see what no other test does. One job is theirs, by turns.
RESERVED = ("power/", "guest/", "kubernetes/")
# These only compute, and must not take the processors from the daemons of other tests.
COMPUTING = ("sim/", "model/", "fuzz/", "lint/", "fault/store/")
TIMED_SHARE = 1 / 3  # of the hours; the timed tests come last


class Test(NamedTuple):
    preset: str
    name: str
    is_timed: bool

    def group(self) -> str:
        """Groups take turns. They are the builds, each kernel, the power failures and Kubernetes."""
        if self.name.startswith("guest/"):
            return self.name.split("-")[0]
        return self.name.split("/")[0] if self.name.startswith(RESERVED) else self.preset


class Run(NamedTuple):
    test: Test
    seed: int
    line: str  # the shell command that repeats it
    verdict: str  # passed, skipped or FAILED
    seconds: float
    output: bytes


def chosen_presets() -> list[str]:
    presets = os.environ.get("PRESETS", "").split() or list(PLAN)
    for preset in presets:
        if preset not in PLAN:
            raise SystemExit(f'PRESETS has "{preset}": allowed are {", ".join(PLAN)}')
    return presets


def chosen_tests(tests: list[Test]) -> list[Test]:
    try:
        pattern = re.compile(os.environ.get("TESTS", ""))
    except re.error as error:
        raise SystemExit(f"TESTS is not a regular expression: {error}")
    chosen = [test for test in tests if pattern.search(test.name)]
    if not chosen:
        raise SystemExit("no test matches TESTS")
    return chosen


def tests_of(builds: Path, preset: str) -> list[Test]:
    command = ["ctest", "--test-dir", str(builds / preset), "--show-only=json-v1", *PLAN[preset]]
    listing = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    if not listing["tests"]:
        raise SystemExit(f"the build {preset} has no tests")
    tests = []
    for test in listing["tests"]:
        properties = {entry["name"]: entry["value"] for entry in test["properties"]}
        tests.append(Test(preset, test["name"], "timed" in properties.get("LABELS", [])))
    return tests


def by_risk(tests: list[Test]) -> list[Test]:
    chosen = []
    for pattern in RISKS:
        matching = [test for test in tests if re.fullmatch(pattern, test.name)]
        if not matching:
            raise SystemExit(f'no test matches "{pattern}" of RISKS')
        chosen += matching
    return chosen


def git(*arguments: str) -> bytes:
    done = subprocess.run(["git", "-C", str(ROOT), *arguments], stdout=subprocess.PIPE)
    if done.returncode != 0:
        raise SystemExit("the hunt needs a git clone, because it records what passed by commit")
    return done.stdout


def source_version() -> str:
    """The commit, and a hash of the changes and new sources that are not committed."""
    commit = git("rev-parse", "--short=12", "HEAD").decode().strip()
    changes = git("diff", "HEAD")
    untracked = git("ls-files", "-z", "--others", "--exclude-standard", "--", *SOURCE_FOLDERS)
    for name in untracked.split(b"\0"):
        path = ROOT / os.fsdecode(name)
        if path.is_file():
            changes += name + hashlib.sha256(path.read_bytes()).digest()
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


def reasons_of_skips(output: bytes) -> list[str]:
    """ctest counts a file as passed if only some of its cases were skipped."""
    pattern = r"(?m)^\d+: (?:(?:ok \d+ .*|1\.\.0) # skip ?|\[  SKIPPED \] (?=[a-z_]))(.*)"
    return sorted(set(re.findall(pattern, output.decode(errors="replace"))))


def run_test(builds: Path, test: Test, seed: int) -> Run:
    settings = [f"QFS_SEED={seed}"]
    if test.preset not in EVERYDAY:
        settings.append("QFS_LONG=1")
    if "TMPDIR" in os.environ:
        settings.append("TMPDIR=" + os.environ["TMPDIR"])
    command = ["env", *settings, "ctest", "--test-dir", str(builds / test.preset)]
    command += ["-R", f"^{test.name}$", "--verbose", "--no-tests=error"]
    if test.name.startswith(COMPUTING):
        command = ["nice", "-n", "19", *command]
    begun = time.monotonic()
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    seconds = time.monotonic() - begun
    verdict = "passed"
    if done.returncode != 0:
        verdict = "FAILED"
    elif b"***Skipped" in done.stdout:
        verdict = "skipped"
    return Run(test, seed, shlex.join(command), verdict, seconds, done.stdout)


class Hunt:
    def __init__(self, builds: Path, jobs: int, tests: list[Test]) -> None:
        self.builds = builds
        self.jobs = jobs
        self.tests = chosen_tests(tests)
        self.version = source_version()
        self.folder = builds / "hunt"
        self.folder.mkdir(exist_ok=True)
        self.journal = self.folder / "journal"
        self.journal.touch()
        self.passes: collections.Counter[Test] = collections.Counter()  # on this commit
        self.earlier: collections.Counter[Test] = collections.Counter()  # passes on any commit
        self.failed_seeds: dict[Test, set[int]] = collections.defaultdict(set)  # not passed since
        self.earlier_failures: list[str] = []
        self.read_journal()
        self.next_seeds: dict[Test, list[int]] = {}  # other tests get new ones
        self.turns = self.passes.copy()  # and the runs that this hunt has begun
        self.spent: dict[str, float] = collections.defaultdict(float)  # seconds, by group
        self.runs = 0
        self.failures: list[str] = []

    def read_journal(self) -> None:
        by_name = {(test.preset, test.name): test for test in self.tests}
        text = self.journal.read_text()
        if text and not text.endswith("\n"):  # a crash of the machine has cut it off
            with self.journal.open("a") as journal:
                print(file=journal)
        for line in text.splitlines():
            fields = re.fullmatch(r"(\S+) (\S+) (\S+) seed=(\d+) \d+s (\w+)", line)
            if not fields:
                continue
            version, preset, name, seed, verdict = fields.groups()
            test = by_name.get((preset, name))
            if test and verdict == "passed":
                self.earlier[test] += 1
            if test and version == self.version:
                self.count(test, int(seed), verdict)
                if verdict == "FAILED":
                    self.earlier_failures.append(f"{preset} {name} seed={seed}")

    def count(self, test: Test, seed: int, verdict: str) -> None:
        self.passes[test] = self.passes[test] + 1 if verdict == "passed" else 0
        if verdict == "FAILED":
            self.failed_seeds[test].add(seed)
        elif verdict == "passed":
            self.failed_seeds[test].discard(seed)

    def has_passed(self, test: Test) -> bool:
        return self.passes[test] > 0 and not self.failed_seeds[test]

    def take_next(self, tests: list[Test], running: Collection[Test], jobs: int) -> Test:
        busy = collections.Counter(test.group() for test in running)

        def used(group: str) -> float:
            return (self.spent[group] + 60 * busy[group]) / SHARES.get(group, 1)

        reserved = not any(test.name.startswith(RESERVED) for test in running)
        if jobs == 1:  # the only job serves both kinds
            reserved = self.runs % 10 == 0
        test = min(
            [test for test in tests if test.name.startswith(RESERVED) == reserved] or tests,
            key=lambda t: (self.turns[t], self.earlier[t], used(t.group()), t.preset != "dev"),
        )
        self.turns[test] += 1
        return test

    def record(self, run: Run) -> None:
        line = f"{run.test.preset} {run.test.name} seed={run.seed} {run.seconds:.0f}s {run.verdict}"
        with self.journal.open("a") as journal:
            print(self.version, line, file=journal)
        self.runs += 1
        self.count(run.test, run.seed, run.verdict)
        self.spent[run.test.group()] += run.seconds
        if run.verdict == "FAILED":
            log = (
                self.folder / f"{run.test.preset}-{run.test.name.replace('/', '-')}-{run.seed}.log"
            )
            log.write_bytes(run.line.encode() + b"\n" + run.output)
            line += f"\n    output: {log}\n    repeat: {run.line}"
            self.failures.append(line)
        for reason in reasons_of_skips(run.output):
            line += f"\n    skipped: {reason}"
        print(line, flush=True)

    def run_all(self, choose: Callable[[Collection[Test]], Test | None], jobs: int) -> None:
        """Begins tests until `choose` has none, and waits for those that still run."""
        running: dict[concurrent.futures.Future[Run], Test] = {}
        with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
            while True:
                while len(running) < jobs and (test := choose(running.values())):
                    seeds = self.next_seeds.get(test)
                    seed = seeds.pop() if seeds else random.randrange(1, 10**9)
                    running[pool.submit(run_test, self.builds, test, seed)] = test
                if not running:
                    return
                done, _ = concurrent.futures.wait(running, return_when="FIRST_COMPLETED")
                for future in done:
                    del running[future]
                    self.record(future.result())

    def repeat(self, tests: list[Test], jobs: int, hours: float) -> None:
        end = time.monotonic() + hours * 3600

        def choose(running: Collection[Test]) -> Test | None:
            if not tests or time.monotonic() >= end:
                return None
            return self.take_next(tests, running, jobs)

        self.run_all(choose, jobs)

    def for_hours(self, hours: float) -> bool:
        random.shuffle(self.tests)
        self.repeat([t for t in self.tests if not t.is_timed], self.jobs, hours * (1 - TIMED_SHARE))
        self.repeat([t for t in self.tests if t.is_timed], 1, hours * TIMED_SHARE)
        return not self.failures and any(self.passes.values())

    def once(self) -> bool:
        runs = []
        for test in self.tests:
            self.next_seeds[test] = sorted(self.failed_seeds[test])
            if not self.has_passed(test):
                runs += [test] * max(1, len(self.next_seeds[test]))
        for is_timed, jobs in (False, self.jobs), (True, 1):
            left = (test for test in runs if test.is_timed == is_timed)
            self.run_all(lambda running: next(left, None), jobs)
        return all(self.has_passed(test) for test in self.tests)

    def report(self) -> None:
        print(f"== {self.runs} runs, {len(self.failures)} failed")
        for group in sorted({test.group() for test in self.tests}):
            passed = [self.has_passed(test) for test in self.tests if test.group() == group]
            print(f"== {group}: {sum(passed)} of {len(passed)} tests have passed on {self.version}")
        for failure in self.earlier_failures:
            print(f"== failed earlier on this commit: {failure}")
        for failure in self.failures:
            print(failure)


def main(arguments: list[str]) -> int:
    if arguments == ["presets"]:
        print(*chosen_presets())
        return 0
    is_once = len(arguments) == 3 and arguments[0] == "once"
    if not is_once and (len(arguments) != 4 or arguments[0] != "run"):
        raise SystemExit(__doc__)
    builds = Path(arguments[1])
    if is_once:
        tests = by_risk(tests_of(builds, "dev"))
    else:
        tests = [test for preset in chosen_presets() for test in tests_of(builds, preset)]
    hunt = Hunt(builds, int(arguments[2]), tests)
    try:
        passed = hunt.once() if is_once else hunt.for_hours(float(arguments[3]))
    except KeyboardInterrupt:  # the terminal has ended the running tests, too: they do not count
        return 130
    finally:
        hunt.report()
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
