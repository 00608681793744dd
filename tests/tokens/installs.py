"""installs.py TREE CALLS: each of these system calls of one installation fails in turn.

Afterwards DIR has the new revision, or the old one if the follower has failed. The service has
loaded what DIR has, and was left alone if no file has changed."""

import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

TREE, CALLS, ETC = Path(sys.argv[1]), sys.argv[2], Path("work/etc").absolute()
LOCAL = {"taken": "mine", "returned": "mine"}
OLD = {"a": "1", "z": "1", "returned": "1", "to-file/f": "1", "to-dir": "1"}
NEW = {"a": "2", "new/f": "2", "taken": "2", "to-file": "2", "to-dir/f": "2"}
FOLLOW = [os.environ["QUORUMFS"], "follow", str(TREE), str(ETC), "--plain", "--once"]
FOLLOW += ["--state", "work/state"]


def fill(top: Path, contents: dict[str, str]) -> None:
    shutil.rmtree(top, ignore_errors=True)
    for name, text in contents.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)


def files() -> dict[str, str]:
    return {str(p.relative_to(ETC)): p.read_text() for p in ETC.rglob("*") if p.is_file()}


def stamps() -> list[int]:
    return [(ETC / name).stat().st_ctime_ns for name in LOCAL | OLD]


def attempt(*options: str) -> bool:
    """Returns whether the revision was refused."""
    shutil.rmtree("work")
    subprocess.run(["cp", "-a", "start", "work"], check=True)
    before, loaded = stamps(), Path("work/loaded")
    strace = ["strace", "-y", "-o", "trace", "-e", f"trace={CALLS}", *options]
    ran = subprocess.run(
        [*strace, *FOLLOW, "--reload", "grep -r . >../loaded"], capture_output=True
    )
    assert ran.returncode in (0, 1), ran
    assert files() == LOCAL | (OLD if ran.returncode else NEW), (files(), ran)
    if loaded.exists():
        assert dict(line.split(":") for line in loaded.read_text().split()) == files(), ran
    assert loaded.exists() == (not ran.returncode or stamps() != before), ran
    return ran.returncode != 0


def main() -> None:
    os.environ["ASAN_OPTIONS"] = "detect_leaks=0"  # that does not work under strace
    fill(ETC, LOCAL)
    fill(TREE, NEW)
    new_revision = (TREE.parents[1] / ".quorum/revision").read_text().strip()
    fill(TREE, OLD)
    subprocess.run(FOLLOW, check=True)
    subprocess.run(["cp", "-a", "work", "start"], check=True)
    subprocess.run([FOLLOW[0], "rollback", str(TREE), new_revision], check=True)
    assert not attempt()
    counts: Counter[str] = Counter()
    refusals = []
    for line in Path("trace").read_text().splitlines():
        call = line.partition("(")[0]
        counts[call] += 1
        if any(word in line for word in (str(ETC), "/saved", "manifest")) and call != "execve":
            refusals.append(attempt("-e", f"inject={call}:error=EIO:when={counts[call]}"))
    print(f"{len(refusals)} calls have failed, and {sum(refusals)} led to a refusal")
    assert sum(refusals) >= 10


main()
