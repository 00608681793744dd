"""Writes to .quorum/request what no command would. Prints the first line of each answer.

request.py FILE dry|change BASE PATH MODE [CONTENT [XATTR]]: one entry
request.py FILE CASE: a function of this file"""

import errno
import os
import sys
from typing import Callable


def varint(n: int) -> bytes:
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def call(kind: str, base: str, path: str, mode: str, content: str = "", xattr: str = "") -> bytes:
    entry = field(1, path.encode()) + field(2, int(mode, 8)) + field(7, content.encode())
    if xattr:
        entry += field(8, field(1, b"user.a") + field(2, xattr.encode()))
    change = field(1, int(base)) + field(2, 1) + field(3, b"put") + field(7, entry)
    return b"call 1\n" + field(6 if kind == "dry" else 4, change)


def opened(*pieces: bytes) -> int:
    fd = os.open(sys.argv[1], os.O_RDWR)
    for piece in pieces:
        os.write(fd, piece)
    return fd


def answer(fd: int) -> str:
    return os.read(fd, 4096).split(b"\n")[0].decode().strip()


def outcome(action: Callable[[], object]) -> object:
    try:
        return action()
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def pieces(*entry: str) -> None:
    whole = call("change", *entry)
    errors = {answer(opened(whole[:n])).split()[0] for n in range(1, len(whole))}
    print("cut", *sorted(errors))
    print("twice", answer(opened(whole, whole)).split()[0])
    os.close(opened(whole))
    fd = opened(*(bytes([byte]) for byte in whole))
    print("bytes", answer(fd), outcome(lambda: os.write(fd, whole)))
    print("files", answer(opened(b"read snapshot.db\n")), answer(opened(b"write compact\n1")))


def passed(*entry: str) -> None:
    """Root opens it and another user goes on, and the other way round."""
    whole = call("change", *entry)
    empty, written = opened(), opened(whole)
    os.seteuid(1234)
    print(outcome(lambda: os.write(empty, whole)), outcome(lambda: answer(written)))
    of_user = opened(whole)
    os.seteuid(0)
    print(outcome(lambda: answer(of_user)))
    os.setgroups([77])
    os.seteuid(1234)
    print(outcome(lambda: answer(of_user)))


def hoard() -> None:
    """Opens as many as it gets, says why not more, and keeps them."""
    while not isinstance(refusal := outcome(opened), str):
        pass
    print(refusal, flush=True)
    sys.stdin.read()


if sys.argv[2] in ("dry", "change"):
    print(answer(opened(call(*sys.argv[2:]))))
else:
    globals()[sys.argv[2]](*sys.argv[3:])
