"""The work that shell.py measures, and its trials of what a file system guarantees."""

import ctypes
import os
import random
import select
import subprocess
from pathlib import Path
from typing import NamedTuple

from clusters import Failure

FILES_IN_DIRECTORY = 25
TRIALS = 20
EVENT_SECONDS = 2  # an event that takes longer counts as missing
IN_CLOSE_WRITE = 8


class Job(NamedTuple):
    """Shell texts. $HERE is a new directory, $THERE is the same one on another machine, and $FILES
    is the number of files in `source`. Only `work` is timed."""

    name: str
    work: str
    check: str
    prepare: str = ""


COPY = 'cp -r source/. "$HERE"'
SAME_CONTENTS = 'diff -r -x .git source "$THERE"'
SAME_FILES = f"""{SAME_CONTENTS}
    list() {{ find "$1" -type f -printf '%P %m %U %G %T@\\n' | sort; }}
    diff <(list source) <(list "$THERE")"""
ECHO = 'for ((i = 0; i < FILES; i++)); do echo {} >"$HERE/$i"; done'
GREP = 'grep -r port "$THERE" >found'
ALL_FOUND = 'test "$(wc -l <found)" = "$FILES"'
JOBS = [
    Job(
        "echo >",
        ECHO.format("new"),
        check='test "$(cat "$THERE"/* | grep -cx new)" = "$FILES"',
        prepare=ECHO.format("old"),
    ),
    Job("cp -r", COPY, SAME_CONTENTS),
    Job("cp -a", 'cp -a source/. "$HERE"', SAME_FILES),
    Job("tar x", 'tar xf source.tar -C "$HERE"', SAME_FILES),
    Job("rsync -a", 'rsync -a source/ "$HERE"', SAME_FILES),
    Job("rsync -a --fsync", 'rsync -a --fsync source/ "$HERE"', SAME_FILES),
    Job("git clone", 'git clone -q --no-local repository "$HERE"', SAME_CONTENTS),
    Job("grep -r, cold", GREP, ALL_FOUND, prepare=COPY),
    Job("grep -r, warm", GREP, ALL_FOUND, prepare=f"{COPY}; {GREP}; {GREP}; rm found"),
    Job(
        "chmod -R",
        'chmod -R o-r "$HERE"',
        check='test "$(find "$THERE" -type f -perm 640 | wc -l)" = "$FILES"',
        prepare=COPY,
    ),
    Job(
        "flock",
        'exec 9<"$HERE/lock"; for ((i = 0; i < FILES; i++)); do flock 9; flock -u 9; done',
        check='exec 8<"$THERE/lock" 9<"$HERE/lock"; flock -n 9; ! flock -n 8',
        prepare='echo >"$HERE/lock"',
    ),
]


def shell(text: str, **variables: str) -> None:
    """The caller's environment is left out, since it may configure git, tar or grep."""
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1", **variables}
    result = subprocess.run(
        ["bash", "-ec", text],
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    if result.returncode:
        output = (result.stdout + result.stderr)[-2000:]
        raise Failure(f"`{text}` has failed with {variables}:\n{output}")


def make_source(files: int) -> None:
    """Makes configuration files of about 1 KB in the working directory, and packs them."""
    chance = random.Random(1)
    for i in range(files):
        file = Path(f"source/d{i // FILES_IN_DIRECTORY}/f{i}.conf")
        file.parent.mkdir(parents=True, exist_ok=True)
        lines = [f"key{k} = {chance.getrandbits(64):x}\n" for k in range(chance.randint(5, 70))]
        file.write_text("port = 80\n" + "".join(lines))
        os.utime(file, (1700000000, 1700000000))
    shell(
        """tar cf source.tar -C source .
        cp -r source repository
        cd repository
        git init -q
        git add .
        git -c user.name=bench -c user.email=bench@localhost commit -qm files
        git gc -q"""
    )


def fresh_reads(here: Path, there: Path) -> int:
    """How often `there` has the new content just after `here` was closed."""
    fresh = 0
    here.write_text("old\n")
    there.read_text()
    for i in range(TRIALS):
        content = f"{i}\n" * (i % 5 + 1)
        here.write_text(content)
        fresh += there.read_text() == content
    return fresh


def sends_event(here: Path, there: Path) -> bool:
    """Whether a watcher of the directory `there` learns of a file that is written in `here`."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open(libc.inotify_init(), "rb") as events:
        if libc.inotify_add_watch(events.fileno(), bytes(there), IN_CLOSE_WRITE) < 0:
            raise Failure(f"cannot watch {there}: {os.strerror(ctypes.get_errno())}")
        (here / "watched").write_text("new\n")
        return bool(select.select([events], [], [], EVENT_SECONDS)[0])
