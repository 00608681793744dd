"""The writer, the judge and Python's reader for whole.bats. A read is printed as one line."""

import itertools
import os
import subprocess
import sys
import time
from pathlib import Path

PADDING = "." * int(os.environ.get("PADDING", 0))  # each version begins with it


def version(number: int) -> str:
    return f"{number}\n" * (1 + number * 7 % 23)


def write(path: Path) -> None:
    for number in itertools.count():
        path.write_text(PADDING + version(number))
        time.sleep(0.002 * (number % 4))


def read(path: Path, count: int) -> None:
    for number in range(count):
        with path.open() as file:
            first = file.readline() if number % 2 else ""
            print((first + file.read()).replace("\n", " "))


def run(program: str, path: str, count: int) -> None:
    for _ in range(count):
        text = subprocess.check_output([program, path], text=True)
        print(text.removeprefix(PADDING).replace("\n", " "))


def judge(path: Path, count: int) -> None:
    reads = [line.replace(" ", "\n") for line in path.read_text().splitlines()]
    wrong = [text for text in reads if not text or text != version(int(text.split()[0]))]
    print(f"# {len(wrong)} of {len(reads)} reads were wrong; {len(set(reads))} contents were seen")
    assert len(reads) == count
    assert not wrong, wrong[:3]
    assert len(set(reads)) > 1, "no read has met the writer"


if sys.argv[1] == "write":
    write(Path(sys.argv[2]))
elif sys.argv[1] == "run":
    run(sys.argv[2], sys.argv[3], int(sys.argv[4]))
else:
    {"read": read, "judge": judge}[sys.argv[1]](Path(sys.argv[2]), int(sys.argv[3]))
