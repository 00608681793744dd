"""watch_suites.py SUITE PACKAGES EXT4 TREE: runs the tests of fsnotify or of watchdog in the
directories EXT4 and TREE, and compares their verdicts.

PACKAGES is the suite's folder from lib/unpacked.sh. Programs and reports go to the working
directory. It fails for each difference that DIFFERENCES lacks, and for each that did not come."""

import collections
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Iterator, NamedTuple
from xml.etree import ElementTree

# These tests pass on ext4 and fail on the tree, each for that reason.
DIFFERENCES: dict[str, dict[str, str]] = {
    "fsnotify": {
        "TestScript/watch-dir/create-fifo": "the tree has no FIFOs",
    },
    "watchdog": {},
}

# This test of fsnotify is left out, since its verdict depends on the speed of the machine and of
# the build. It has to create and remove 8,192 files within 10 s, which are 16,384 commits.
RACE_AGAINST_TIME = "TestInotifyOverflow"

# If fewer tests pass on ext4, the suite is broken, and equal verdicts would show nothing.
LEAST_PASSES = {"fsnotify": 95, "watchdog": 50}

# The other files of watchdog's tests are for other systems, or hardly touch a file.
WATCHDOG_SUBJECTS = ("emitter", "inotify_buffer", "inotify_c", "observers_polling", "snapshot_diff")


class Result(NamedTuple):
    verdict: str  # pass, fail or skip
    output: str


MISSING = Result("missing", "The suite has ended without a verdict for this test.")


def build_fsnotify(packages: Path) -> tuple[Path, Path]:
    """Returns the program with the tests, and the directory in which it has to run."""
    program, gopath = Path.cwd() / "fsnotify.test", packages / "usr/share/gocode"
    source = gopath / "src/github.com/fsnotify/fsnotify"
    settings = {"GOPATH": str(gopath), "GOCACHE": str(Path.cwd() / "go-cache")}
    settings |= {"GO111MODULE": "off", "CGO_ENABLED": "0"}
    if not program.exists():
        command = ["go", "test", "-c", "-vet=off", "-o", str(program)]
        subprocess.run(command, cwd=source, env=os.environ | settings, check=True)
    return program, source


def reports_of_fsnotify(packages: Path, place: Path) -> Iterator[bytes]:
    """Yields lines of JSON. The tests run one by one, since some would starve those beside them."""
    program, source = build_fsnotify(packages)
    # Some tests need a file that they cannot read.
    unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"]
    command = ["go", "tool", "test2json", *unprivileged, str(program), "-test.v"]
    command += ["-test.parallel=4", "-test.timeout=2m"]
    environment = os.environ | {"TMPDIR": str(place)}
    tests = subprocess.check_output([program, "-test.list=^Test"], text=True).split()
    for test in sorted(set(tests) - {RACE_AGAINST_TIME}):
        one = [*command, f"-test.run=^{test}$"]
        ran = subprocess.run(one, cwd=source, env=environment, stdout=subprocess.PIPE)
        yield from ran.stdout.splitlines()


def run_fsnotify(packages: Path, place: Path) -> dict[str, Result]:
    outputs: dict[str, str] = collections.defaultdict(str)
    verdicts = {}
    for event in map(json.loads, reports_of_fsnotify(packages, place)):
        name = event.get("Test", "")
        outputs[name] += event.get("Output", "")
        if name and event["Action"] in ("pass", "fail", "skip"):
            verdicts[name] = event["Action"]
    # A test with subtests only repeats their verdicts.
    return {
        name: Result(verdicts.get(name, MISSING.verdict), output)
        for name, output in outputs.items()
        if name and not any(other.startswith(name + "/") for other in outputs)
    }


def run_watchdog(packages: Path, place: Path) -> dict[str, Result]:
    source, report = packages / "source", Path.cwd() / "report.xml"
    report.unlink(missing_ok=True)
    # One test opens 2,048 files, and the project's own options need a plugin for coverage.
    command = ["prlimit", "--nofile=4096", sys.executable, "-B", "-m", "pytest", "-o", "addopts="]
    command += ["-p", "no:cacheprovider", "--timeout=60", f"--junit-xml={report}"]
    command += [f"tests/test_{subject}.py" for subject in WATCHDOG_SUBJECTS]
    modules = f"{source}/src:{packages}/usr/lib/python3/dist-packages"
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": modules, "TMPDIR": str(place)}
    subprocess.run(command, cwd=source, env=environment, stdout=subprocess.DEVNULL)
    results = {}
    for case in ElementTree.parse(report).iter("testcase"):
        verdict = "pass"
        if case.find("failure") is not None or case.find("error") is not None:
            verdict = "fail"
        elif case.find("skipped") is not None:
            verdict = "skip"
        name = f"{case.attrib['classname']}.{case.attrib['name']}".removeprefix("tests.")
        results[name] = Result(verdict, "".join(case.itertext()))
    return results


def count(results: dict[str, Result]) -> collections.Counter[str]:
    return collections.Counter(result.verdict for result in results.values())


def surprises(suite: str, ext4: dict[str, Result], tree: dict[str, Result]) -> list[str]:
    found = []
    if count(ext4)["pass"] < LEAST_PASSES[suite]:
        found.append(f"fewer than {LEAST_PASSES[suite]} tests pass on ext4")
    for name in sorted({*ext4, *tree, *DIFFERENCES[suite]}):
        there, here = ext4.get(name, MISSING), tree.get(name, MISSING)
        seen = f"{name}: {there.verdict} on ext4, {here.verdict} on the tree"
        if reason := DIFFERENCES[suite].get(name):
            if (there.verdict, here.verdict) != ("pass", "fail"):
                found.append(f"{seen}, but it should fail only there, because {reason}")
        elif there.verdict != here.verdict or here.verdict == MISSING.verdict:
            found.append(f"{seen}\n{(there if here.verdict == 'pass' else here).output}")
    return found


def main() -> int:
    suite = sys.argv[1]
    packages, *places = map(Path, sys.argv[2:])
    run = {"fsnotify": run_fsnotify, "watchdog": run_watchdog}[suite]
    ext4, tree = (run(packages, place) for place in places)
    found = surprises(suite, ext4, tree)
    for surprise in found:
        print(surprise)
    for place, results in ("ext4", ext4), ("the tree", tree):
        print(f"{suite} on {place}:", *(f"{v}={n}" for v, n in sorted(count(results).items())))
    if failed := [name for name in ext4 if ext4[name].verdict == "fail"]:
        print("failed on ext4:", *failed)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
