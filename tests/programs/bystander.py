"""bystander.py SEED PROGRAMS DIRECTORY: stat and read agree after a mapping or a sendfile.

A bystander maps or sends each file once. Then a writer in another session takes random steps.
After each step the bystander must get the committed content, and the size of that content.
"""

import mmap
import multiprocessing
import os
import socket
import sys
from multiprocessing.connection import Connection
from pathlib import Path
from random import Random

STEPS = 8  # of a program
WAYS_TO_WRITE = [
    access | how for access in (os.O_WRONLY, os.O_RDWR) for how in (os.O_APPEND, os.O_TRUNC, 0)
]


def write(chance: Random, path: Path, flags: int, bystander: Connection) -> None:
    """Sends the committed content after each step, and waits until it has been compared."""
    os.setsid()
    committed = path.read_bytes()
    written = b"" if flags & os.O_TRUNC else committed
    fd = os.open(path, flags)
    for step in range(STEPS):
        data = bytes([ord("A") + step]) * chance.choice([1, 30, 5000])
        os.pwrite(fd, data, len(written))
        written += data
        assert os.fstat(fd).st_size == len(written)
        if chance.random() < 0.3:
            os.fsync(fd)
            committed = written
        bystander.send_bytes(committed)
        bystander.recv_bytes()
    os.close(fd)
    bystander.send_bytes(written)


def by_mapping(fd: int, size: int) -> bytes:
    with mmap.mmap(fd, size, mmap.MAP_PRIVATE, mmap.PROT_READ) as pages:
        return pages.read()


def by_sendfile(fd: int, size: int) -> bytes:
    near, far = socket.socketpair()
    with near, far:
        return far.recv(os.sendfile(near.fileno(), fd, 0, size), socket.MSG_WAITALL)


def compare(path: Path, committed: bytes, with_pages: bool) -> None:
    with open(path, "rb", buffering=0) as file:
        size = os.fstat(file.fileno()).st_size
        assert file.read() == committed
        assert size == len(committed), f"fstat says {size}, but read gives {len(committed)} bytes"
        assert path.stat().st_size == size
        if with_pages:
            assert by_sendfile(file.fileno(), size) == committed
            assert by_mapping(file.fileno(), size) == committed


def run(seed: int, path: Path) -> None:
    chance = Random(seed)
    content = b"." * chance.choice([6, 4096, 5000])
    path.write_bytes(content)
    with open(path, chance.choice(["rb", "r+b"])) as file:
        assert chance.choice([by_mapping, by_sendfile])(file.fileno(), len(content)) == content
    ours, theirs = multiprocessing.Pipe()
    flags = WAYS_TO_WRITE[seed % len(WAYS_TO_WRITE)]
    writer = multiprocessing.Process(target=write, args=(chance, path, flags, theirs), daemon=True)
    writer.start()
    theirs.close()
    for step in range(STEPS):
        compare(path, ours.recv_bytes(), with_pages=step >= STEPS // 2)
        ours.send_bytes(b"next")
    compare(path, ours.recv_bytes(), with_pages=True)
    writer.join()


if __name__ == "__main__":
    for number in range(int(sys.argv[1]), int(sys.argv[1]) + int(sys.argv[2])):
        print("seed", number, flush=True)
        run(number, Path(sys.argv[3], f"bystander-{number}"))
