#!/usr/bin/python3
"""Disks that record what they are told, and what is on them after a power failure.

    disks.py record IMAGES MOUNTPOINT LOG STATE
    disks.py cut IMAGES LOG OUT SEED [--at BYTES | --flush N] [--ignore-flushes]
    disks.py count LOG

`record` shows the files of the folder IMAGES by FUSE, and leaves them unchanged. A loop device on
such a file passes each flush on as fsync. LOG gets the writes and flushes of all disks, in order.
With each flush it gets a copy of the file STATE, in which the writer notes what was acknowledged.

`cut` makes the folder OUT with the images as a power failure leaves them. Each disk has what it
had flushed. Of its other writes it has nothing, all, or a random part of the blocks or sectors.
The power fails just before a random flush, and OUT/state is the STATE of that moment. With --at
it fails when LOG was that long. With --flush it fails before that flush, counted from 0.

`count` prints how many flushes `cut` can choose from.
"""

import argparse
import errno
import mmap
import os
import pickle
import random
import stat
import subprocess
from pathlib import Path
from typing import Any, Iterator, NamedTuple

import fusepy  # type: ignore[import]


class Record(NamedTuple):
    disk: str
    offset: int | None  # None: a flush
    data: bytes  # of a flush: the state, which is empty until the writers have begun


class Recorder(fusepy.Operations):
    use_ns = True

    def __init__(self, images: Path, log: Path, state: Path) -> None:
        self.disks = {}
        for image in images.iterdir():
            with image.open("rb") as file:
                self.disks[image.name] = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)
        self.log = log.open("wb", buffering=0)
        self.state = state

    def getattr(self, path: str, handle: Any = None) -> dict[str, int]:
        if path == "/":
            return {"st_mode": stat.S_IFDIR | 0o700, "st_nlink": 2}
        if path[1:] not in self.disks:
            raise fusepy.FuseOSError(errno.ENOENT)
        return {
            "st_mode": stat.S_IFREG | 0o600,
            "st_nlink": 1,
            "st_size": len(self.disks[path[1:]]),
        }

    def read(self, path: str, size: int, offset: int, handle: Any) -> bytes:
        return self.disks[path[1:]][offset : offset + size]

    def write(self, path: str, data: bytes, offset: int, handle: Any) -> int:
        self.disks[path[1:]][offset : offset + len(data)] = data
        self.log.write(pickle.dumps((path[1:], offset, data)))
        return len(data)

    def fsync(self, path: str, only_data: int, handle: Any) -> None:
        state = self.state.read_bytes() if self.state.exists() else b""
        self.log.write(pickle.dumps((path[1:], None, state)))


def records_of(log: Path, length: int | None) -> Iterator[Record]:
    end = log.stat().st_size if length is None else length
    with log.open("rb") as file:
        while file.tell() < end:
            yield Record(*pickle.load(file))


def is_superblock(offset: int, data: bytes) -> bool:
    """Neither ext4 nor btrfs can be mounted if that block is torn. For ext4 it is the first."""
    return offset < 4096 or data[64:72] == b"_BHRfS_M"


def surviving(writes: list[tuple[int, bytes]], how: str) -> Iterator[tuple[int, bytes]]:
    """The part of these writes that a disk keeps, which was not told to flush them."""
    if how == "all":
        yield from writes
    elif how != "nothing":
        for offset, data in writes:
            size = 4096 if how == "blocks" or is_superblock(offset, data) else 512
            for at in range(0, len(data), size):
                if random.random() < 0.5:
                    yield offset + at, data[at : at + size]


def cut_disk(image: Path, records: list[Record], ignore_flushes: bool) -> None:
    durable: list[tuple[int, bytes]] = []
    cached: list[tuple[int, bytes]] = []
    for record in records:
        if record.offset is not None:
            cached.append((record.offset, record.data))
        elif not (ignore_flushes and record.data):
            durable += cached
            cached = []
    how = "nothing" if ignore_flushes else random.choice(["nothing", "all", "blocks", "sectors"])
    print(f"{image.name} keeps {how} of {len(cached)} writes that were not flushed")
    with image.open("r+b") as file:
        for offset, data in [*durable, *surviving(cached, how)]:
            os.pwrite(file.fileno(), data, offset)


def flushes_of(records: list[Record]) -> list[int]:
    """The positions of the flushes that came after the writers had begun."""
    return [i for i, record in enumerate(records) if record.offset is None and record.data]


def count(options: argparse.Namespace) -> None:
    print(len(flushes_of(list(records_of(options.log, None)))))


def cut(options: argparse.Namespace) -> None:
    random.seed(options.seed)
    records = list(records_of(options.log, options.at))
    subprocess.run(["cp", "-rT", "--sparse=always", options.images, options.out], check=True)
    images = sorted(options.out.iterdir())
    if options.at is None:
        flushes = flushes_of(records)
        if not flushes:
            raise SystemExit("no disk was flushed while the writers ran")
        chosen = random.choice(flushes) if options.flush is None else flushes[options.flush]
        print(f"the power fails before flush {flushes.index(chosen)} of {len(flushes)}")
        (options.out / "state").write_bytes(records[chosen].data)
        del records[chosen:]
    for image in images:
        cut_disk(image, [r for r in records if r.disk == image.name], options.ignore_flushes)


def record(options: argparse.Namespace) -> None:
    recorder = Recorder(options.images, options.log, options.state)
    # One thread gives one order of all writes and flushes.
    settings = {"foreground": True, "nothreads": True, "direct_io": True, "big_writes": True}
    fusepy.FUSE(recorder, str(options.mountpoint), **settings)


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    commands = parser.add_subparsers(required=True)
    recording, cutting = commands.add_parser("record"), commands.add_parser("cut")
    recording.set_defaults(run=record)
    for name in ("images", "mountpoint", "log", "state"):
        recording.add_argument(name, type=Path)
    cutting.set_defaults(run=cut)
    for name in ("images", "log", "out"):
        cutting.add_argument(name, type=Path)
    cutting.add_argument("seed")
    cutting.add_argument("--at", type=int)
    cutting.add_argument("--flush", type=int)
    cutting.add_argument("--ignore-flushes", action="store_true")
    counting = commands.add_parser("count")
    counting.set_defaults(run=count)
    counting.add_argument("log", type=Path)
    options = parser.parse_args()
    options.run(options)


if __name__ == "__main__":
    main()
