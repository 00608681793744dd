"""Reads a file as the programs do that use sendfile(2) or splice(2).

senders.py print FILE             prints what each way gets
senders.py disturb FILE WAY...    a writer of another session acts between the open and the copy
"""

import errno
import os
import socket
import sys
from collections.abc import Callable

OLD = b"the old content\n"
# The flags of its open, what it writes, and whether it has closed the file before the copy.
WRITERS = {
    "begins to overwrite": (os.O_TRUNC, b"", False),
    "has written a part": (os.O_TRUNC, b"new", False),
    "has written more": (os.O_TRUNC, b"new" * 9, False),
    "has called ftruncate": (0, b"", False),
    "appends": (os.O_APPEND, b"more", False),
    "has put a shorter content": (os.O_TRUNC, b"new", True),
    "has put a longer content": (os.O_TRUNC, b"new" * 9, True),
}


def or_by_read(fd: int, call: Callable[[int], int]) -> bytes:
    out, into = os.pipe()
    copy = b""
    try:
        while count := call(into):
            copy += os.read(out, count)
    except OSError as error:
        assert error.errno == errno.EINVAL and not copy, error
        copy = b"".join(iter(lambda: os.read(fd, 4096), b""))
    return copy


def by_sendfile(fd: int, _: int) -> bytes:
    return or_by_read(fd, lambda into: os.sendfile(into, fd, None, 4096))


def by_splice(fd: int, _: int) -> bytes:
    return or_by_read(fd, lambda into: os.splice(fd, into, 4096))  # type: ignore[attr-defined]


def by_server(fd: int, size: int) -> bytes:
    near, far = socket.socketpair()
    with near, far:
        count = os.sendfile(near.fileno(), fd, 0, size)
        return far.recv(count) if count else b""


WAYS = {way.__name__: way for way in (by_sendfile, by_splice, by_server)}


def write(path: str, writer: str, has_acted: int, may_end: int) -> None:
    flags, data, closes = WRITERS[writer]
    os.setsid()
    fd = os.open(path, os.O_WRONLY | flags)
    if not flags:
        os.ftruncate(fd, 0)
    os.write(fd, data)
    if closes:
        os.close(fd)
    os.write(has_acted, b".")
    os.read(may_end, 1)


def disturbed(path: str, way: str, writer: str) -> bytes:
    with open(path, "wb") as file:
        file.write(OLD)
    fd = os.open(path, os.O_RDONLY)
    size = os.fstat(fd).st_size
    acted, end = os.pipe(), os.pipe()
    if os.fork() == 0:
        os.close(end[1])
        write(path, writer, acted[1], end[0])
        os._exit(0)
    os.read(acted[0], 1)
    copy = WAYS[way](fd, size)
    os.close(end[1])
    assert os.wait()[1] == 0
    os.close(fd)
    return copy


def main(action: str, path: str, *ways: str) -> None:
    if action == "print":
        print(*(way(os.open(path, os.O_RDONLY), 4096).decode() for way in WAYS.values()))
    copies = [(way, writer, disturbed(path, way, writer)) for way in ways for writer in WRITERS]
    wrong = [f"{way}, a writer {writer}: {copy!r}" for way, writer, copy in copies if copy != OLD]
    sys.exit("\n".join(wrong) or None)


main(*sys.argv[1:])
