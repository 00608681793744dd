"""Copies and serves files of HERE by programs that use sendfile or splice, beside writers.

sendfile.py check COPIES SCRATCH HERE THERE     fails for a content that nobody wrote
sendfile.py table SECONDS SCRATCH HERE THERE    prints how each program fares, also on a local disk

HERE and THERE are one directory on two members. A content is a number of equal lines, and each
line tells how many there are. A log has any number of whole lines. For the table, SCRATCH has
libc++'s program copy_file, and each of a program's five runs takes SECONDS.
"""

import collections
import contextlib
import ctypes
import itertools
import multiprocessing
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from multiprocessing.synchronize import Event
from pathlib import Path

LINE = b"a line of the log\n"
COUNTS = [1, 3, 40, 2, 500, 7, 9000, 30000]
NGINX = """daemon off; master_process off; pid {0}/nginx.pid; events {{}}
http {{ {1} access_log off; sendfile on; server {{ listen unix:{0}/nginx; root /; }} }}"""
UWSGI = "uwsgi --die-on-term --plugins 0:notfound --check-static / -p 3 --master -L".split()
TEMPORARY = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"
READERS = 3

Way = Callable[[Path], bytes | None]  # None: the program has told of a failure
Counts = collections.Counter[str]

action, amount, scratch, here, there = sys.argv[1], int(sys.argv[2]), *map(Path, sys.argv[3:6])
control = here.parent / ".quorum"


def version(number: int) -> bytes:
    count = COUNTS[number % len(COUNTS)]
    return b"%d %d\n" % (count, number) * count


def is_whole(name: str, copy: bytes) -> bool:
    if name == "log":
        return bool(copy) and copy == LINE * (len(copy) // len(LINE))
    words = copy.split(maxsplit=2)
    return len(words) > 1 and words[1].isdigit() and copy == version(int(words[1]))


# ---- Writers ----


def write_all_ways(place: Path, done: Event) -> None:
    for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
        if number % 5 == 4:
            put = [os.environ["QUORUMFS"], "put", str(place / "value")]
            subprocess.run(put, input=version(number), check=True, stdout=subprocess.DEVNULL)
        for name, data in ("value", version(number + 1)), ("log", LINE):
            appends = name == "log" and number % 500
            with open(place / name, "ab" if appends else "wb", buffering=0) as file:
                time.sleep(0.002 * (number % 2))
                file.write(data)
                time.sleep(0.002 * (number % 3))


def rewrite(place: Path, rest: float, done: Event) -> None:
    for number in itertools.takewhile(lambda _: not done.wait(rest), itertools.count(1)):
        (place / "value").write_bytes(version(number))


@contextlib.contextmanager
def writing(write: Callable[..., None], *args: object) -> Iterator[None]:
    def in_own_session() -> None:
        os.setsid()
        write(*args, done)

    done = multiprocessing.Event()
    writer = multiprocessing.Process(target=in_own_session)
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()
    assert writer.exitcode == 0


# ---- Readers ----


def own(directory: Path) -> Path:
    return directory / f"copy{os.getpid()}"


def copied_by(program: str | Path, source: Path, target: Path) -> bytes | None:
    if target.parent == scratch:  # copy_file does not overwrite
        target.unlink(missing_ok=True)
    status = subprocess.run([program, source, target], stderr=subprocess.DEVNULL).returncode
    return None if status else target.read_bytes()


def served_by(server: str, file: Path) -> bytes | None:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(scratch / server))
        connection.sendall(f"GET {file} HTTP/1.0\r\n\r\n".encode())
        head, _, body = connection.makefile("rb").read().partition(b"\r\n\r\n")
    return body if b"Content-Length: %d\r\n" % len(body) in head else None


def by_one_try(file: Path) -> bytes | None:
    """It repeats no call, as libc++ does not. Python's own sendfile would, after EINTR."""
    with open(file, "rb") as source, open(own(scratch), "wb") as target:
        while count := ctypes.CDLL(None).sendfile(target.fileno(), source.fileno(), None, 1 << 30):
            if count < 0:
                return None
    return own(scratch).read_bytes()


def by_busybox(file: Path) -> bytes | None:
    done = subprocess.run(["busybox", "cat", file], stdout=subprocess.PIPE)
    return None if done.returncode else done.stdout


def by_shutil(file: Path) -> bytes | None:
    with contextlib.suppress(OSError):
        return shutil.copyfile(file, own(scratch)).read_bytes()
    return None


WAYS: dict[str, Way] = {
    "nginx": lambda file: served_by("nginx", file),
    "busybox cat": by_busybox,
    "shutil": by_shutil,
    "cp to another FUSE mount": lambda file: copied_by("cp", file, own(there)),
    "cp into a lease": lambda file: copied_by("cp", file, own(control / "leases/copies/keys")),
    "cp into a transaction": lambda file: copied_by("cp", file, own(control / "txn/copies/tree")),
    "cat of .quorum/local": lambda file: by_busybox(control / "local" / here.name / file.name),
    "one try": by_one_try,
    "libc++ copy_file": lambda file: copied_by(scratch / "copy_file", file, own(scratch)),
    "uWSGI": lambda file: served_by("uwsgi", file),
}
ONLY_IN_TABLE = "libc++ copy_file", "uWSGI"
ONLY_IN_CHECK = "cp into a lease", "cp into a transaction", "one try"


def judge(name: str, copy: bytes | None) -> str:
    if copy is None:
        return "loud"
    return "right" if is_whole(name, copy) else "wrong"


@contextlib.contextmanager
def serving(name: str, *command: str | Path) -> Iterator[None]:
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
        try:
            while server.poll() is None and not (scratch / name).exists():
                time.sleep(0.01)
            yield
        finally:
            server.terminate()


# ---- The two actions ----


def check() -> None:
    """Only a program that repeats no call may fail."""
    (control / "txn/copies").mkdir()
    (control / "leases/copies").mkdir()
    (control / "leases/copies/ttl").write_text("3600")
    ways = [way for way in WAYS if way not in ONLY_IN_TABLE]
    cases = itertools.cycle(itertools.product(ways, ["value", "log"]))
    wrong: Counts = collections.Counter()
    seen = set()
    with writing(write_all_ways, here), writing(write_all_ways, there):
        for way, name in itertools.islice(cases, amount):
            copy = WAYS[way](here / name)
            seen.add(hash(copy))
            if judge(name, copy) != "right" and (copy, way) != (None, "one try"):
                wrong[f"{way}, {name}"] += 1
                print(f"{way}: {copy and (len(copy), copy[:30], copy[-30:])!r}", file=sys.stderr)
    print(f"# {wrong.total()} of {amount} copies were wrong; {len(seen)} contents were seen")
    assert not wrong, wrong
    assert len(seen) > 3, "no copy has met a writer"


def read_for_a_while(way: str, file: Path) -> Counts:
    counts: Counts = collections.Counter()
    end = time.monotonic() + amount
    while time.monotonic() < end:
        counts[judge(file.name, WAYS[way](file))] += 1
    return counts


def run(way: str, read: Path, written: Path, rest: float) -> Counts:
    with writing(rewrite, written, rest), multiprocessing.Pool(READERS) as pool:
        counts = pool.starmap(read_for_a_while, [(way, read / "value")] * READERS)
    return sum(counts, collections.Counter())


def table() -> None:
    """A row sums four runs: the writer is on either member, and is steady or rests."""
    print(f"# {'':26}{'answers':>8}{'loud':>8}{'wrong':>8}   wrong on a local disk")
    uwsgi = serving("uwsgi", *UWSGI, "--http-socket", scratch / "uwsgi")
    with uwsgi, tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        disk = Path(name)
        (disk / "value").write_bytes(version(0))
        for way in (way for way in WAYS if way not in ONLY_IN_CHECK):
            runs = [run(way, here, at, rest) for at in (here, there) for rest in (0.01, 3)]
            ours = sum(runs, collections.Counter[str]())
            row = f"# {way:26}{ours.total():8}{ours['loud']:8}{ours['wrong']:8}"
            if "local" not in way:
                peer = run(way, disk, disk, 0.01)
                row += f"   {peer['wrong']} of {peer.total()}"
            print(row, flush=True)
            assert ours["right"] > ours["loud"] + ours["wrong"]


def main() -> None:
    (here / "value").write_bytes(version(0))
    (here / "log").write_bytes(LINE)
    paths = " ".join(f"{kind}_temp_path {scratch}/temp;" for kind in TEMPORARY)
    (scratch / "nginx.conf").write_text(NGINX.format(scratch, paths))
    with serving("nginx", "nginx", "-e", "stderr", "-c", scratch / "nginx.conf"):
        {"check": check, "table": table}[action]()


if __name__ == "__main__":
    main()
