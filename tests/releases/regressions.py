"""Runs ordinary scripts on earlier releases and on a newer program.

    regressions.py [--only PATTERN]... EARLIER... PROGRAM

A case is a function of scripts.sh with its arguments. It checks its own result. A case that passes
on any earlier release has to pass on PROGRAM, unless CORRECTIONS says why its result was wrong.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

CASE_TIMEOUT_S = 180
UMASKS = "002,022,027,007,077"
RETRIES = "overwrite,append,remove_and_append,touch_and_append,rename,backup,edit,open_up,sync"

# Each line stands for all combinations of the words between commas.
CASES = [
    f"retry root bash redirect,append,group,two_descriptors new,old {RETRIES}",
    f"retry service dash redirect,group new,old {RETRIES}",
    "save root,service 022,077 cp,cp_p,install,rsync,rsync_inplace,tar,mktemp,tee,chmod_inside",
    "drop_root name,descriptor",
    "copy_to_other_owner",
    f"publish_and_roll_back root,service {UMASKS}",
    f"team {UMASKS} 775,2775,2770 664,660",
    "team_secret 022,027 file,directory",
    "wait_good root,service,owner publish,rollback",
    "wait_good stranger publish",
    "wait_bad root,service,owner fails,undoes",
    "wait_bad stranger fails",
    "wait_beside_stranger",
    "undo_now root,owner none,0s,1h",
    "past_through_link",
    "follow_once root,service mount,token 022,077",
    "built_stays,built_is_no_change root,service mount,token table,top_table,cache,mode",
    "built_stays,built_is_no_change root mount owner",
    "reload_edits,built_goes_with_source root mount,token",
    "reload_fills_in conf,sub/map",
    "preserve_local original,edited",
    "child_uses_mount,child_gets_own_variable",
]

# These passed in some release, and must fail now.
CORRECTIONS = {
    "team_secret *": "A content that its owner had closed became readable for others.",
    "wait_good stranger publish": "Any user could confirm a change that ran nowhere. See --trust.",
    "wait_bad stranger fails": "Any user could make root's good change fail. See --trust.",
}


class Result(NamedTuple):
    passed: bool
    output: str


def all_cases() -> Iterator[str]:
    for line in CASES:
        for words in itertools.product(*(word.split(",") for word in line.split())):
            yield " ".join(words)


@contextlib.contextmanager
def mounted(program: str) -> Iterator[Path]:
    """Yields a directory with a new tree, and with programs that every user can run."""
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        root.chmod(0o755)
        shutil.copy(Path(__file__).with_name("scripts.sh"), root)
        shutil.copy(program, root / "quorumfs")

        def quorumfs(*words: str) -> None:
            subprocess.run([root / "quorumfs", *words], stdout=subprocess.DEVNULL, check=True)

        quorumfs("init", f"{root}/data", "--listen", "127.0.0.1", "--closed", "yes")
        quorumfs("mount", f"{root}/data", f"{root}/tree")
        try:
            yield root
        finally:
            quorumfs("stop", f"{root}/tree")


def run_case(root: Path, case: str) -> Result:
    """Each case has a process session of its own, as a terminal has."""
    name = re.sub("[ _/]", "-", case)
    places = {"T": f"{root}/tree/{name}", "S": f"{root}/{name}"}
    for place in places.values():
        os.mkdir(place)
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        script = subprocess.Popen(
            [root / "scripts.sh", *case.split()],
            cwd=places["S"],
            env={**os.environ, **places, "PATH": f"{root}:{os.environ['PATH']}"},
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
        try:
            script.wait(CASE_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            os.killpg(script.pid, signal.SIGKILL)
        passed = script.wait() == 0
        log.seek(0)
        return Result(passed, log.read())


def run_all(program: str, cases: list[str]) -> dict[str, Result]:
    with mounted(program) as root:
        results = {case: run_case(root, case) for case in cases}
    passed = sum(result.passed for result in results.values())
    print(f"{program}: {passed} of {len(cases)} cases pass", flush=True)
    return results


def complaint(case: str, passed_on: list[str], now: Result) -> str | None:
    reason = next((why for pattern, why in CORRECTIONS.items() if fnmatch(case, pattern)), None)
    if reason and now.passed:
        return f"NOT CORRECTED {case}: {reason}"
    if reason or now.passed:
        return None
    if passed_on:
        return f"REGRESSION {case}: it passes on {', '.join(passed_on)}\n{now.output}"
    return f"USELESS CASE {case}: it passes nowhere\n{now.output}"


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--only", action="append")
    parser.add_argument("earlier", nargs="+")
    parser.add_argument("program")
    args = parser.parse_args()
    cases = [case for case in all_cases() if any(fnmatch(case, p) for p in args.only or ["*"])]
    if not cases:
        parser.error("--only matches no case")
    os.umask(0o022)
    earlier = {program: run_all(program, cases) for program in args.earlier}
    status = 0
    for case, now in run_all(args.program, cases).items():
        passed_on = [program for program, results in earlier.items() if results[case].passed]
        if text := complaint(case, passed_on, now):
            print(text)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
