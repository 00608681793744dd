"""A program is told the size of what it reads or has written. Runs in a directory of the tree."""

import os
from concurrent.futures import ThreadPoolExecutor

OLD, NEW = b"long old content", b"new"


def put(content: bytes) -> None:
    with open("f", "wb") as file:
        file.write(content)


def read_by_size(fd: int) -> bytes:
    return os.pread(fd, os.fstat(fd).st_size, 0)


def another_thread_reads_by_size(pool: ThreadPoolExecutor) -> None:
    put(OLD)
    fd = os.open("f", os.O_RDONLY)
    put(NEW)
    seen = pool.submit(read_by_size, fd).result()
    assert seen == NEW, seen
    os.close(fd)


def another_thread_asks_by_name(pool: ThreadPoolExecutor) -> None:
    """Its stat must not change what this thread reads."""
    put(NEW)
    fd = os.open("f", os.O_RDONLY)
    size = os.fstat(fd).st_size
    put(OLD)
    pool.submit(os.stat, "f").result()
    seen = os.pread(fd, size, 0)
    assert seen == NEW, seen
    os.close(fd)


def a_writer_reads_too() -> None:
    put(OLD)
    reader, writer = os.open("f", os.O_RDONLY), os.open("f", os.O_WRONLY | os.O_TRUNC)
    os.write(writer, NEW)
    assert os.fstat(writer).st_size == len(NEW), os.fstat(writer)
    seen = read_by_size(reader)
    assert seen in (OLD, NEW), seen
    os.close(writer)
    os.close(reader)


def main() -> None:
    with ThreadPoolExecutor(1) as pool:
        for _ in range(10):
            another_thread_reads_by_size(pool)
            another_thread_asks_by_name(pool)
            a_writer_reads_too()


if __name__ == "__main__":
    main()
