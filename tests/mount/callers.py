"""callers.py DAEMON SCRATCH readers|makers: the cases of callers.bats, in the current directory."""

import contextlib
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, Iterator

DAEMON, TRACE = sys.argv[1], Path(sys.argv[2]) / "trace"
FILE = Path.cwd() / "file"
OTHERS = 400
QUESTIONS_MAX = 40  # a few for each of the dozen requests of a read


def open_reader(number: int) -> int:
    return os.open(FILE, os.O_RDONLY)


def open_new_file(number: int) -> int:
    return os.open(f"new{number}", os.O_WRONLY | os.O_CREAT)


@contextlib.contextmanager
def held_by_another_process(open_one: Callable[[int], int]) -> Iterator[None]:
    ready, tell_ready = os.pipe()
    done, tell_done = os.pipe()
    child = os.fork()
    if child == 0:
        os.setsid()
        os.close(tell_done)
        for number in range(OTHERS):
            open_one(number)
        os.write(tell_ready, b"x")
        os.read(done, 1)
        os._exit(0)
    os.close(tell_ready)
    try:
        assert os.read(ready, 1), "the other process has failed"
        yield
    finally:
        os.close(tell_done)
        os.waitpid(child, 0)


def read() -> None:
    os.stat(FILE.parent)
    with FILE.open() as file:
        assert os.fstat(file.fileno()).st_size == len("value")
        assert file.read() == "value"


def read_in_thread() -> None:
    with ThreadPoolExecutor(1) as pool:
        pool.submit(read).result()


def questions_during(action: Callable[[], None]) -> int:
    command = ["strace", "-f", "-e", "trace=tgkill,getsid", "-o", str(TRACE), "-p", DAEMON]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            assert tracer.stderr and "attached" in tracer.stderr.readline()
            action()
        finally:
            tracer.terminate()
    return len(re.findall(r"\b(tgkill|getsid)\(", TRACE.read_text()))


FILE.write_text("value")
with held_by_another_process({"readers": open_reader, "makers": open_new_file}[sys.argv[3]]):
    for action in read, read_in_thread:
        count = questions_during(action)
        print(f"{action.__name__}: {count} questions")
        assert 0 < count <= QUESTIONS_MAX
