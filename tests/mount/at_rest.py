"""at_rest.py MOUNT DIRECTORY: reads files that nobody is changing, by each call that may want the
kernel's pages. No call is repeated after an error, as uWSGI and libc++ do not repeat theirs.

DIRECTORY is relative to MOUNT. On a tmpfs there are no views, and only the tree is read.
"""

import ctypes
import fcntl
import itertools
import mmap
import os
import random
import signal
import socket
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

SIZES = [0, 1, 4095, 4096, 4097, 70_000, 300_000]
PIECE = 65536  # what a pipe takes

libc = ctypes.CDLL(None, use_errno=True)
mount, directory = Path(sys.argv[1]), sys.argv[2]
control = mount / ".quorum"
txn = control / "txn/at_rest"
lease = control / "leases/at_rest"
has_views = control.exists()


def once(name: str, *args: object) -> int:
    """Python's own functions would repeat a call after EINTR."""
    count = getattr(libc, name)(*args)
    if count < 0:
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")
    return count


def offset(value: int) -> object:
    return ctypes.byref(ctypes.c_int64(value))


# ---- The calls. Each returns the content of a descriptor that stands at the start. ----


def through(ends: tuple[int, int], send: Callable[[int, int], int], copy: bytes = b"") -> bytes:
    with open(ends[0], "rb", 0) as out, open(ends[1], "wb", 0):
        while count := send(ends[1], len(copy)):
            copy += out.read(count)
    return copy


def into(file: Path, send: Callable[[int], int]) -> bytes:
    with open(file, "wb", 0) as target:
        while send(target.fileno()):
            pass
    return file.read_bytes()


def to_socket(fd: int) -> bytes:
    near, far = (end.detach() for end in socket.socketpair())
    return through((near, far), lambda to, at: once("sendfile", to, fd, offset(at), PIECE))


def to_file(fd: int) -> bytes:
    with tempfile.NamedTemporaryFile() as file:
        return into(Path(file.name), lambda to: once("sendfile", to, fd, None, 1 << 30))


def to_pipe(fd: int) -> bytes:
    return through(os.pipe(), lambda to, _: once("splice", fd, None, to, None, PIECE, 0))


def by_offset(fd: int) -> bytes:
    return through(os.pipe(), lambda to, at: once("splice", fd, offset(at), to, None, PIECE, 0))


def after_a_read(fd: int) -> bytes:
    head = os.read(fd, 10)
    return through(os.pipe(), lambda to, _: once("sendfile", to, fd, None, PIECE), head)


def with_new_flags(fd: int) -> bytes:
    def send(to: int, _: int) -> int:
        fcntl.fcntl(fd, fcntl.F_SETFL, os.O_NONBLOCK)
        return once("splice", fd, None, to, None, PIECE, 0)

    return through(os.pipe(), send)


def by_copy(fd: int) -> bytes:
    target = lease / "keys/copy" if has_views else mount / directory / "copy"
    return into(target, lambda to: once("copy_file_range", fd, None, to, None, 1 << 30, 0))


CALLS = [to_socket, to_file, to_pipe, by_offset, after_a_read, with_new_flags, by_copy]

# ---- What came before. Each leaves `data` in the file, and yields a descriptor of `path`. ----

Opened = Iterator[int]


def write(file: Path, data: bytes, mode: str = "wb") -> None:
    with open(file, mode) as out:
        out.write(data)


def remove(file: Path) -> None:
    """A lease's key is removed by its name in the tree."""
    (mount / file.name if lease in file.parents else file).unlink(missing_ok=True)


def new(file: Path, path: Path, data: bytes) -> Opened:
    write(file, data)
    yield os.open(path, os.O_RDONLY)


def sent_and_shortened(file: Path, path: Path, data: bytes) -> Opened:
    write(file, data + b"more" * 1500)
    with open(path, "rb") as earlier:
        to_socket(earlier.fileno())
        yield from new(file, path, data)


def sent_and_appended(file: Path, path: Path, data: bytes) -> Opened:
    write(file, data[: len(data) // 2])
    with open(path, "rb") as earlier:
        to_file(earlier.fileno())
    write(file, data[len(data) // 2 :], "ab")
    yield os.open(path, os.O_RDONLY)


def beside_a_lock(file: Path, path: Path, data: bytes) -> Opened:
    write(file, b"old")
    with open(file, "rb") as holder:
        if txn not in file.parents and lease not in file.parents:
            fcntl.flock(holder, fcntl.LOCK_EX)
        else:
            holder.read(3)
        yield from new(file, path, data)


def beside_a_reader(file: Path, path: Path, data: bytes) -> Opened:
    write(file, b"old")
    with open(path, "rb", 0) as reader:
        assert reader.read(99) == b"old"
        yield from new(file, path, data)


def open_for_writing(file: Path, path: Path, data: bytes) -> Opened:
    write(file, data)
    with open(file, "r+b"):
        yield os.open(path, os.O_RDONLY)


def mapped(file: Path, path: Path, data: bytes) -> Opened:
    write(file, data)
    fd = os.open(path, os.O_RDONLY)
    with mmap.mmap(fd if data else -1, len(data) or 1, mmap.MAP_PRIVATE) as pages:
        assert pages[:1] == (data[:1] or b"\0")
        yield fd


def deleted(file: Path, path: Path, data: bytes) -> Opened:
    fd = next(new(file, path, data))
    remove(file)
    yield fd


def own_write(file: Path, path: Path, data: bytes) -> Opened:
    fd = os.open(file, os.O_RDWR | os.O_CREAT)
    os.pwrite(fd, data, 0)
    yield fd


def own_fsync(file: Path, path: Path, data: bytes) -> Opened:
    fd = next(own_write(file, path, data))
    os.fsync(fd)
    yield fd


def killed_writer(file: Path, path: Path, data: bytes) -> Opened:
    """On a local disk its write stays, so it is taken back there."""
    write(file, data)
    if os.fork() == 0:
        os.write(os.open(file, os.O_WRONLY), data + b"lost")
        os.kill(os.getpid(), signal.SIGKILL)
    os.wait()
    if not has_views or txn in file.parents:
        os.truncate(file, len(data))
    yield os.open(path, os.O_RDONLY)


HISTORIES = [new, sent_and_shortened, sent_and_appended, open_for_writing, mapped, deleted]
HISTORIES += [own_write, own_fsync, killed_writer, beside_a_lock, beside_a_reader]


def places() -> Iterator[tuple[Path, Path]]:
    """Where a file is written, and where it is read."""
    yield mount / directory, mount / directory
    if has_views:
        yield mount / directory, control / "local" / directory
        yield lease / "keys", lease / "keys"
        txn.mkdir()
        yield txn / "tree" / directory, txn / "tree" / directory
        txn.rmdir()


def failures() -> Iterator[str]:
    sizes = itertools.cycle(random.sample(SIZES, len(SIZES)))
    n_sizes = len(SIZES) if os.environ.get("QFS_LONG") else 1
    for written, read in places():
        for history in HISTORIES:
            next(sizes)  # so each call meets each size
            for call, _ in itertools.product(CALLS, range(n_sizes)):
                data = random.randbytes(next(sizes))
                case = f"{read}: {history.__name__}, {call.__name__}, {len(data)} bytes"
                try:
                    for fd in history(written / "f", read / "f", data):
                        with open(fd, "rb"):
                            if call(fd) != data:
                                yield f"{case}: another content"
                except OSError as error:
                    yield f"{case}: {error}"
                remove(written / "f")


def main() -> None:
    random.seed(os.environ.get("QFS_SEED", "1"))
    if has_views:
        lease.mkdir()
        (lease / "ttl").write_text("3600")
    failed = list(failures())
    if has_views:
        lease.rmdir()
    sys.exit("\n".join(failed) or None)


main()
