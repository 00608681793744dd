#!/usr/bin/env python3
"""archives.py KIND DIRECTORY: writes an archive that tar(1) cannot be told to write."""
import io
import sys
import tarfile
from typing import Any


def add(tar: tarfile.TarFile, name: str, **fields: Any) -> None:
    info = tarfile.TarInfo(f"{sys.argv[2]}/{name}")
    for key, value in fields.items():
        setattr(info, key, value)
    tar.addfile(info)


def xattrs(count: int) -> dict[str, str]:
    return {f"SCHILY.xattr.user.{i:x}": "v" for i in range(count)}


def fill(tar: tarfile.TarFile, kind: str) -> None:
    if kind == "many-xattrs":
        for i in range(5):
            add(tar, str(i), pax_headers=xattrs(1500))
    elif kind == "too-many-xattrs":
        add(tar, "f", pax_headers=xattrs(2500))
    elif kind == "deep":
        add(tar, "d/" * 5000 + "f")
    elif kind == "repeated":
        for _ in range(16390):
            add(tar, "d", type=tarfile.DIRTYPE)
    elif kind == "large-uid":
        add(tar, "f", uid=2**32 + 5)
    elif kind == "damaged":
        add(tar, "n" * 127)
    elif kind == "link-to-secret":
        add(tar, "open/copy", type=tarfile.LNKTYPE, linkname=f"{sys.argv[2]}/secret")


def main() -> None:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.PAX_FORMAT) as tar:
        fill(tar, sys.argv[1])
    data = bytearray(out.getvalue())
    if sys.argv[1] == "damaged":
        data[512] = ord("9")  # the length of the first pax record
    with open(1, "wb") as stdout:  # buffered: it goes on after a short write
        stdout.write(data)


main()
