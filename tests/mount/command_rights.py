#!/usr/bin/env python3
"""Random commands of three users must do what their system calls do, which the kernel judges.

    command_rights.py PROGRAM DIRECTORY SCRATCH SEED STEPS

DIRECTORY is in the top of a mount. Each command gets a random tree there, and its system calls get
a copy of it. A command changes all or nothing, so if a call fails, its tree must be as it was.
"""
import collections
import contextlib
import os
import random
import stat
import subprocess
import sys
import traceback
from typing import Callable, Iterator, NamedTuple

from random_trees import Node, Tree, build, random_mode, random_path, random_tree
from random_trees import read, scan, show, write

User = tuple[int, int, list[int]]  # uid, gid and further groups
USERS: list[User] = [(1001, 2001, [2003]), (1002, 2002, [2001, 2003]), (1003, 2003, [])]
PROGRAM, DIRECTORY, SCRATCH = sys.argv[1:4]
MOUNT = os.path.dirname(DIRECTORY)
CALL_FAILED = 3

# ---- The system calls of each command. They return what it prints, if that is compared. ----


def is_own(path: str) -> bool:
    return os.lstat(path).st_uid == os.getuid()


def mode_of(path: str) -> int:
    return stat.S_IMODE(os.lstat(path).st_mode)


@contextlib.contextmanager
def writable_if_own(path: str) -> Iterator[None]:
    """As rsync does, the commands open their user's read-only names for a moment."""
    opens = is_own(path) and not mode_of(path) & stat.S_IWUSR
    if opens:
        os.chmod(path, mode_of(path) | stat.S_IWUSR)
    yield
    if opens:
        os.chmod(path, mode_of(path) & ~stat.S_IWUSR)


def list_all(path: str) -> None:
    """As find does, it takes the types from the directory."""
    if stat.S_ISDIR(os.lstat(path).st_mode):
        for entry in os.scandir(path):
            if entry.is_dir():
                list_all(entry.path)


def refuse_planted(path: str) -> None:
    """What open does with O_CREAT under fs.protected_regular = 2, which this kernel may lack."""
    above = os.stat(os.path.dirname(path))
    is_shared = above.st_mode & stat.S_ISVTX and above.st_mode & (stat.S_IWGRP | stat.S_IWOTH)
    if (
        is_shared
        and os.path.isfile(path)
        and os.stat(path).st_uid not in (os.getuid(), above.st_uid)
    ):
        raise PermissionError(path)


def put(path: str, content: bytes, mode: int) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    refuse_planted(path)
    write(path, content)
    if mode and mode != mode_of(path):
        os.chmod(path, mode)


def remove_all(path: str) -> None:
    if not os.path.isdir(path):
        return os.unlink(path)
    for name in os.listdir(path):
        with writable_if_own(path):
            remove_all(f"{path}/{name}")
    os.rmdir(path)


def replace(path: str, content: bytes, mode: int, may_open: bool) -> None:
    """Writes the file if it differs. Another user's that cannot be written is made anew."""
    directory = writable_if_own(os.path.dirname(path)) if may_open else contextlib.nullcontext()
    if not os.path.lexists(path):
        with directory:
            write(path, content)
    elif is_own(path):
        with writable_if_own(path):
            write(path, content)
    elif os.access(path, os.W_OK):
        write(path, content)
    else:
        with directory:
            os.unlink(path)
            write(path, content)
    if is_own(path):
        os.chmod(path, mode)


def copy(source: str, path: str, is_top: bool = False) -> None:
    directory = contextlib.nullcontext() if is_top else writable_if_own(os.path.dirname(path))
    is_dir = os.path.isdir(source)
    if os.path.lexists(path) and os.path.isdir(path) != is_dir:
        with writable_if_own(os.path.dirname(path)):
            remove_all(path)
    if not is_dir:
        if os.access(path, os.W_OK):
            refuse_planted(path)
        return replace(path, read(source), mode_of(source), not is_top)
    if not os.path.lexists(path):
        with directory:
            os.mkdir(path)
    for name in set(os.listdir(path)) - set(os.listdir(source)):
        with writable_if_own(path):
            remove_all(f"{path}/{name}")
    for name in os.listdir(source):
        copy(f"{source}/{name}", f"{path}/{name}")
    if is_own(path):
        os.chmod(path, mode_of(source))


def put_back(old: str, path: str) -> None:
    replace(path, read(old), mode_of(old), False)
    if is_own(path) and os.stat(old).st_gid in [os.getgid(), *os.getgroups()]:
        os.chown(path, -1, os.stat(old).st_gid)


def publish(source: str, path: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    copy(source, path, is_top=True)


# ---- Random commands ----


class Step(NamedTuple):
    words: list[str]  # "{}" stands for the path
    path: str
    calls: Callable[[str], bytes | None]


def random_source(rng: random.Random, source: str, is_dir: bool, uid: int, umask: int) -> None:
    """Its modes are those of the umask, so nothing in it is private. Each content is new."""
    tree = random_tree(rng, is_dir, depth=1)
    if is_dir:
        tree["new"] = Node(stat.S_IFREG, 0, 0, b"")
    for name, node in tree.items():
        mode = stat.S_IFDIR | 0o777 if stat.S_ISDIR(node.mode) else stat.S_IFREG | 0o666
        tree[name] = Node(mode & ~umask, uid, USERS[uid - 1001][1], source.encode())
    build(source, tree)


def change_after_a_revision(rng: random.Random, file: str) -> int:
    """Root gives the file another content, and may close or open a directory above it."""
    fields = dict(
        line.split(": ") for line in read(f"{MOUNT}/.quorum/status").decode().splitlines()
    )
    write(file, b"a mistake\n")
    if rng.random() < 0.5:
        os.chmod(os.path.dirname(file), stat.S_IMODE(random_mode(rng, True)))
    return int(fields["revision"])


def random_step(rng: random.Random, top: str, tree: Tree, uid: int, umask: int) -> Step:
    files = [path for path, node in tree.items() if stat.S_ISREG(node.mode)]
    kind = rng.choice(["put", "rm", "rm -r", "publish", "rollback"] * 2 + ["get", "ls", "dry"])
    path = random_path(rng, tree, 0.4 if kind in ("put", "publish", "dry") else 0.05)
    if kind in ("rm", "get", "rollback") and files:
        path = rng.choice(files)
    if kind == "put":
        mode = rng.choice([0, 0, 0o640, 0o666])
        words = ["put", "{}", "value"] + (["--mode", f"{mode:o}"] if mode else [])
        return Step(words, path, lambda p: put(p, b"value", mode))
    if kind == "rm":
        return Step(["rm", "{}"], path, os.unlink)
    if kind == "rm -r":
        return Step(["rm", "-r", "{}"], path, remove_all)
    if kind == "ls":
        return Step(["ls", "-r", "{}"], path, list_all)
    if kind in ("publish", "dry"):
        source = f"{SCRATCH}/source{len(os.listdir(SCRATCH))}"
        is_dir = os.path.isdir(f"{top}/{path}") if path in tree else rng.random() < 0.5
        random_source(rng, source, is_dir, uid, umask)
        words = ["publish", source, "{}"] + (["-n"] if kind == "dry" else [])
        return Step(words, path, lambda p: publish(source, p))
    # A user's write clears that bit, and a rollback then says that it was not whole.
    if kind == "rollback" and files and not tree[path].mode & stat.S_ISUID:
        rev = change_after_a_revision(rng, f"{top}/{path}")
        old = f"{MOUNT}/.quorum/at/{rev}/{os.path.relpath(top, MOUNT)}/{path}"
        words = ["rollback", "{}", str(rev)]
        return Step(words, path, lambda p: put_back(old, p))
    return Step(["get", "{}"], path, read)


# ---- Comparing ----


def become(user: User, umask: int) -> None:
    os.setsid()
    os.umask(umask)
    os.setgroups(user[2])
    os.setgid(user[1])
    os.setuid(user[0])


def make_calls(step: Step, top: str, enter: Callable[[], None]) -> tuple[bool, bytes]:
    """Whether all have succeeded, and their result or error."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            enter()
            os.write(writer, step.calls(f"{top}/{step.path}") or b"")
            os._exit(0)
        except OSError as error:
            os.write(writer, str(error).encode())
            os._exit(CALL_FAILED)
        finally:
            traceback.print_exc()
            os._exit(1)
    os.close(writer)
    with open(reader, "rb") as pipe:
        output = pipe.read()
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert status in (0, CALL_FAILED)
    return status == 0, output


def compare(rng: random.Random, top: str) -> tuple[str, bool]:
    """Runs one command. Returns its name, and whether it was allowed."""
    user, umask, tree = rng.choice(USERS), rng.choice([0o022, 0o002, 0o077]), random_tree(rng)
    build(top, tree)
    step = random_step(rng, top, tree, user[0], umask)
    before = scan(top)
    build(f"{top}-calls", before)
    allowed, output = make_calls(step, f"{top}-calls", lambda: become(user, umask))
    expected = scan(f"{top}-calls") if allowed and "-n" not in step.words else before
    words = [word.format(f"{top}/{step.path}") for word in step.words] + ["--mount", MOUNT]
    done = subprocess.run(
        [PROGRAM] + words, capture_output=True, timeout=120, preexec_fn=lambda: become(user, umask)
    )
    got = scan(top)
    is_printed = done.stdout == (output if allowed else b"") or words[0] != "get"
    if done.returncode not in ([0] if allowed else [1, 4]) or got != expected or not is_printed:
        sys.exit(
            f"{user} with umask {umask:03o}: {' '.join(words)}\nbefore:\n{show(before)}"
            f"the calls {'succeed' if allowed else 'fail'}: {output[:200]!r}\n{show(expected)}"
            f"status {done.returncode}: {(done.stdout + done.stderr)[:400]!r}\n{show(got)}"
        )
    return words[0], allowed


def main() -> None:
    seed, steps = map(int, sys.argv[4:])
    print("seed", seed, flush=True)
    counts = collections.Counter(
        compare(random.Random(f"{seed} {i}"), f"{DIRECTORY}/{i}") for i in range(steps)
    )
    print(sorted(counts.items()))
    assert len(counts) == 12, "each of six commands must have been both allowed and refused"


main()
