"""reading.py MOUNT DIRECTORY PROGRAM: gives a tree random owners and modes, again and again. Ordinary
users then list its revisions by .quorum/request and by commands. They must learn exactly what
system calls in .quorum/at tell them."""

import json
import os
import random
import stat
import subprocess
import sys
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import wire

MOUNT, TOP, PROGRAM = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
USERS = [1001, 1002, 1003]
PATH, MODE, UID, SIZE, HASH, CONTENT, XATTRS, REVISION, IS_BARE = 1, 2, 3, 5, 6, 7, 8, 10, 14
rng = random.Random(int(os.environ.get("QFS_SEED", "1")))


def grow(directory: Path, depth: int) -> None:
    directory.mkdir(exist_ok=True)
    for name in "f", "g":
        (directory / name).write_text(str(rng.random()))
        os.setxattr(directory / name, "user.note", b"x")
    if not (directory / "link").is_symlink():
        (directory / "link").symlink_to("f")
    for name in "ab" if depth else "":
        grow(directory / name, depth - 1)


def shuffle() -> int:
    grow(MOUNT / TOP, 3)
    for path in sorted((MOUNT / TOP).rglob("*")):
        if path.is_symlink() or rng.random() < 0.5:
            continue
        os.chown(path, rng.choice(USERS), rng.choice(USERS))
        path.chmod(rng.choice([0o755, 0o755, 0o750, 0o711, 0o744, rng.randrange(0o1000)]))
        if path.is_file() and rng.random() < 0.2:
            path.unlink()
    return int((MOUNT / ".quorum/revision").read_text())


def unless_refused(call: Callable[..., Any], *arguments: object) -> Any:
    try:
        return call(*arguments)
    except (PermissionError, FileNotFoundError):
        return None


def walk(at: Path, path: str, kind: int = 0) -> Iterator[tuple[str, dict[int, Any]]]:
    """What system calls tell at and below the path, in the fields of an entry."""
    status = unless_refused(os.lstat, at / path)
    if not status:
        yield from [(path, {MODE: kind})] if kind else []
        return
    facts: dict[int, Any] = {MODE: status.st_mode, UID: status.st_uid + 1}  # never 0
    if stat.S_ISDIR(status.st_mode):
        names = unless_refused(lambda: list(os.scandir(at / path)))
        yield path, facts | {REVISION: names is not None}
        for e in names or []:
            kind = stat.S_IFDIR if e.is_dir(follow_symlinks=False) else stat.S_IFREG
            yield from walk(at, f"{path}/{e.name}", stat.S_IFLNK if e.is_symlink() else kind)
        return
    is_link = stat.S_ISLNK(status.st_mode)
    content = unless_refused(lambda p: os.readlink(p) if is_link else p.read_text(), at / path)
    facts |= {SIZE: status.st_size, CONTENT: (content or "").encode(), HASH: bool(content)}
    yield path, facts | {REVISION: bool(content), XATTRS: bool(content) and not is_link}


def by_request(revision: int, path: str) -> Iterator[tuple[str, dict[int, Any]]]:
    with open(MOUNT / ".quorum/request", "r+b", buffering=0) as file:
        file.write(wire.list_text(path.encode(), revision))
        head, reply = file.readall().split(b"\n", 1)
    assert head.strip() == b"0", head
    for text in wire.texts(wire.unpack(reply), 1):
        entry: dict[int, Any] = dict(wire.unpack(text))
        name = entry.get(PATH, b"").decode()
        if IS_BARE in entry:
            assert set(entry) <= {PATH, MODE, IS_BARE}, entry
        if MODE in entry and (name + "/").startswith(path + "/"):
            facts = {n: entry.get(n) for n in (MODE, SIZE, CONTENT)}
            facts[UID] = IS_BARE not in entry and entry.get(UID, 0) + 1
            yield name, facts | {n: n in entry for n in (HASH, XATTRS, REVISION)}


def run(*words: str) -> tuple[int, Any]:
    done = subprocess.run([PROGRAM, *words, "--json", f"--mount={MOUNT}"], capture_output=True)
    return done.returncode, {e["path"]: e for e in json.loads(done.stdout)["entries"]}


def without_empty(entries: Iterator[tuple[str, dict[int, Any]]]) -> dict[str, dict[int, Any]]:
    return {path: {n: value for n, value in facts.items() if value} for path, facts in entries}


def check(revision: int, paths: list[str]) -> None:
    at = MOUNT / f".quorum/at/{revision}"
    for path in paths:
        told, sent = without_empty(walk(at, path)), without_empty(by_request(revision, path))
        assert told == sent, (path, [(p, told.get(p), sent.get(p)) for p in told | sent])
    told = without_empty(walk(at, TOP))
    is_whole = all(REVISION in facts for facts in told.values())
    status, entries = run("get", "-r", TOP, f"--at={revision}")
    values = {p: e.get("value", e.get("target")).encode() for p, e in entries.items()}
    assert values == {p: facts[CONTENT] for p, facts in told.items() if CONTENT in facts}
    assert status == (not is_whole)
    status, entries = run("ls", "-r", TOP, f"--at={revision}")
    assert {TOP, *entries} == {p for p, facts in told.items() if UID in facts}
    closed = [f for f in told.values() if stat.S_ISDIR(f[MODE]) and REVISION not in f]
    assert status == bool(closed or len(told) > len(entries) + 1)


def as_user(user: int, revisions: list[int], paths: list[str]) -> None:
    if os.fork():
        assert os.wait()[1] == 0, f"user {user}"
        return
    try:
        os.setgroups([USERS[0]])
        os.setgid(user)
        os.setuid(user)
        for revision in revisions:
            check(revision, paths)
    except Exception:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


revisions: list[int] = []
for _ in range(20 if os.environ.get("QFS_LONG") else 3):
    revisions = [*revisions[-1:], shuffle()]
    paths = [str(path.relative_to(MOUNT)) for path in sorted((MOUNT / TOP).rglob("*"))]
    for user in USERS:
        as_user(user, revisions, [TOP, *rng.sample(paths, 12)])
