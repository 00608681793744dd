#!/usr/bin/env python3
"""copiers.py HOW FILE [COMMAND]: copies FILE to the standard output in one of several ways.

COMMAND is run by a shell: after the size was asked for, or after the open if it is not asked for.
"""
import os
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable

Between = Callable[[], None]


def by_sendfile(path: str, between: Between) -> None:
    fd = os.open(path, os.O_RDONLY)
    between()
    while os.sendfile(1, fd, None, 1 << 20):
        pass


def by_splice(path: str, between: Between) -> None:
    fd = os.open(path, os.O_RDONLY)
    out, into = os.pipe()
    between()
    while count := os.splice(fd, into, 1 << 16):  # type: ignore[attr-defined]
        sys.stdout.buffer.write(os.read(out, count))


def by_tarfile(path: str, between: Between) -> None:
    with tempfile.TemporaryFile() as archive:
        with tarfile.open(fileobj=archive, mode="w") as tar:
            info = tar.gettarinfo(path, "f")
            between()
            with open(path, "rb") as source:
                tar.addfile(info, source)
        archive.seek(0)
        member = tarfile.open(fileobj=archive).extractfile("f")
        assert member
        sys.stdout.buffer.write(member.read())


def by_size(path: str, between: Between) -> None:
    """As bsdtar does: reads as many bytes as stat has told, and ignores the result of close."""
    left = os.stat(path).st_size
    between()
    fd = os.open(path, os.O_RDONLY)
    while left and (data := os.read(fd, min(left, 1 << 16))):
        left -= sys.stdout.buffer.write(data)


def to_the_end(path: str, between: Between) -> None:
    """As cp does: asks first, and reads to the end. One read ends at the size that it was told."""
    os.stat(path)
    between()
    fd = os.open(path, os.O_RDONLY)
    while data := os.read(fd, 512):
        sys.stdout.buffer.write(data)
    os.close(fd)


def main() -> None:
    ways = {f.__name__: f for f in (by_sendfile, by_splice, by_tarfile, by_size, to_the_end)}

    def between() -> None:
        for command in sys.argv[3:]:
            subprocess.run(command, shell=True, check=True)

    ways[sys.argv[1]](sys.argv[2], between)


main()
