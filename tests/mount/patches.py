#!/usr/bin/python3
"""patches.py BEFORE AFTER SEED: fills two directories with random texts, which differ in the ways
that a diff finds hard to say."""

import os
import random
import subprocess
import sys
from pathlib import Path

NAMES = [b"plain", b"a b", b"-dash", b'quo"te', b"back\\slash", b"tab\t", b"new\nline", b"\xff\xfe"]
NAMES += ["é".encode(), b"end ", b"#hash", b"a b/c"]
if not subprocess.check_output(["patch", "--version"]).startswith(b"GNU patch 2.7"):
    NAMES.remove(b"new\nline")  # later ones make no such file
LINES = [
    b"",
    b" ",
    b"same",
    b"-- a/x",
    b"++ b/x",
    b"@@ -1 +1 @@",
    b"\\ No newline",
    b"\xff",
    b"a\rb",
]

rng = random.Random(int(sys.argv[3]))


def line(ending: bytes) -> bytes:
    return rng.choice([*LINES, b"%d" % rng.randrange(50), b"long" * rng.randrange(999)]) + ending


def edited(lines: list[bytes], ending: bytes) -> list[bytes]:
    lines = lines.copy()
    for _ in range(rng.randrange(5)):
        at = rng.randint(0, len(lines))
        lines[at : at + rng.randrange(4)] = [line(ending) for _ in range(rng.randrange(4))]
    return lines


def write(top: str, name: bytes, lines: list[bytes]) -> None:
    if rng.random() < 0.1:
        return
    path = Path(top, os.fsdecode(name))
    text = b"".join(lines) if rng.random() < 0.9 else b""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text if rng.random() < 0.7 else text[:-1])
    path.chmod(0o644 if rng.random() < 0.9 else 0o755)


for i in range(300):
    name = b"%d" % i + rng.choice(NAMES)
    ending = rng.choice([b"\n", b"\n", b"\r\n"])
    before = [line(ending) for _ in range(rng.choice([1, 2, 8, 60]))]
    write(sys.argv[1], name, before)
    write(sys.argv[2], name, edited(before, ending))
