"""hardship.py END MOUNT...: writes and reads on all mounts until the file END exists.

The writer makes large files, rewrites them, deletes them and runs transactions that write far more
than they send. A write may fail; then it has changed nothing, unless its result is unknown. The
reader accepts errors, but no wrong name, mode or content."""

import errno
import hashlib
import os
import random
import stat
import sys
import threading
import time

END, MOUNTS = sys.argv[1], sys.argv[2:]
SEED = int(os.environ.get("QFS_SEED", "1"))
NAMES = [f"file-{i:03}" for i in range(150)]
MODE, MIB = 0o600, 1 << 20
faults: list[str] = []
counts = {"written": 0, "refused": 0, "read": 0, "unread": 0}


def goes_on() -> bool:
    return not faults and not os.path.exists(END)


def content_for(name: str, size: int, rng: random.Random) -> bytes:
    body = rng.randbytes(size)
    return hashlib.sha1(name.encode() + body).digest() + body


def is_whole(name: str, content: bytes) -> bool:
    return content[:20] == hashlib.sha1(name.encode() + content[20:]).digest()


def put(path: str, content: bytes) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, MODE)
    try:
        os.write(fd, content)
    finally:
        os.close(fd)


def transact(mount: str, rng: random.Random) -> None:
    """Makes many files of 1M at once, or none, and removes them again."""
    txn, count = f"{mount}/.quorum/txn/t{rng.getrandbits(32)}", rng.choice([20, 100, 500])
    os.mkdir(txn)
    try:
        for i in range(count):
            fd = os.open(f"{txn}/tree/zeros/{i}", os.O_WRONLY | os.O_CREAT, MODE)
            os.ftruncate(fd, MIB)
            os.close(fd)
        put(f"{txn}/commit", b"\n")
    finally:
        os.rmdir(txn)


def remove_some(directory: str, rng: random.Random, share: float) -> None:
    for name in os.listdir(directory):
        if rng.random() < share and name != "always":
            os.unlink(f"{directory}/{name}")


def write_something(rng: random.Random) -> None:
    mount, kind, name = rng.choice(MOUNTS), rng.random(), rng.choice(NAMES)
    if kind < 0.004:
        transact(mount, rng)
    elif kind < 0.03:
        remove_some(f"{mount}/zeros", rng, 1)
    elif kind < 0.032:
        remove_some(f"{mount}/data", rng, 0.5)
    else:
        put(f"{mount}/data/{name}", content_for(name, rng.choice([10, 3000, MIB - 20]), rng))


def writer() -> None:
    rng = random.Random(SEED)
    while goes_on():
        try:
            write_something(rng)
            counts["written"] += 1
        except OSError as e:
            counts["refused"] += e.errno == errno.ENOSPC
        time.sleep(0.01)  # it leaves some of the processors to the members


def read_something(rng: random.Random) -> None:
    directory = f"{rng.choice(MOUNTS)}/data"
    names = os.listdir(directory)
    if set(names) - set(NAMES) - {"always"} or "always" not in names:
        faults.append(f"{directory} lists {names}")
    name = rng.choice(names or ["always"])
    with open(f"{directory}/{name}", "rb") as f:
        mode, content = stat.S_IMODE(os.fstat(f.fileno()).st_mode), f.read()
    if mode != MODE or not is_whole(name, content):
        faults.append(f"{directory}/{name} has mode {mode:o} and {len(content)} wrong bytes")


def main() -> None:
    rng = random.Random(SEED + 1)
    os.mkdir(f"{MOUNTS[0]}/zeros")
    os.mkdir(f"{MOUNTS[0]}/new")
    put(f"{MOUNTS[0]}/new/always", content_for("always", 10, rng))
    os.rename(f"{MOUNTS[0]}/new", f"{MOUNTS[0]}/data")
    thread = threading.Thread(target=writer)
    thread.start()
    while goes_on():
        try:
            read_something(rng)
            counts["read"] += 1
        except OSError:
            counts["unread"] += 1
        time.sleep(0.01)
    thread.join()
    print("#", counts, *faults)
    sys.exit(1 if faults or not counts["written"] or not counts["read"] else 0)


main()
