"""Watchers that read a file at each event, with the masks of well-known programs."""

from __future__ import annotations

import ctypes
import os
import select
import struct
import time

MODIFY, ATTRIB, CLOSE_WRITE, MOVED_FROM, MOVED_TO = 0x2, 0x4, 0x8, 0x40, 0x80
CREATE, DELETE = 0x100, 0x200
NAMES = CREATE | DELETE | MOVED_FROM | MOVED_TO
MASKS = {
    "libuv, fsnotify and watchdog's on_modified": NAMES | MODIFY | ATTRIB,
    "systemd's PathChanged": NAMES | CLOSE_WRITE | ATTRIB,
    "inotifywait -e close_write,move,delete": CLOSE_WRITE | MOVED_FROM | MOVED_TO | DELETE,
}
PATIENCE_S = 60
EVENT = struct.Struct("iIII")
libc = ctypes.CDLL(None, use_errno=True)


def content_of(path: str) -> bytes | None:
    try:
        with open(path, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None


class Watcher:
    """Knows of each file in a directory what it has read at that file's last event."""

    def __init__(self, directory: str, name: str) -> None:
        self.directory, self.name = directory, name
        self.fd = libc.inotify_init1(os.O_CLOEXEC)
        if self.fd < 0 or libc.inotify_add_watch(self.fd, directory.encode(), MASKS[name]) < 0:
            raise OSError(ctypes.get_errno(), "inotify", directory)
        self.seen = {file: content_of(f"{directory}/{file}") for file in os.listdir(directory)}

    def fileno(self) -> int:
        return int(self.fd)

    def read_events(self) -> None:
        events, at = os.read(self.fd, 1 << 16), 0
        while at < len(events):
            length = EVENT.unpack_from(events, at)[3]
            at += EVENT.size + length
            if file := events[at - length : at].rstrip(b"\0").decode():
                self.seen[file] = content_of(f"{self.directory}/{file}")

    def tree(self) -> dict[str, bytes]:
        return {file: content for file, content in self.seen.items() if content is not None}


def serve(watchers: list[Watcher], seconds: float, *others: int) -> bool:
    """Lets the watchers take the next events. Says whether one of `others` is readable."""
    by_fd = {watcher.fileno(): watcher for watcher in watchers}
    ready = select.select([*by_fd, *others], [], [], seconds)[0]
    for fd in set(ready) & set(by_fd):
        by_fd[fd].read_events()
    return any(fd in ready for fd in others)


def stale_watcher(watchers: list[Watcher], tree: dict[str, bytes]) -> Watcher | None:
    """Waits until all have the final contents. Returns one that never gets them."""
    end = time.monotonic() + PATIENCE_S
    while stale := [watcher for watcher in watchers if watcher.tree() != tree]:
        if time.monotonic() > end:
            return stale[0]
        serve(watchers, 0.1)
    return None
