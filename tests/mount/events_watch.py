"""What the tests of local events share: an inotify instance, and a wait for the daemon's events."""

import ctypes
import os
import socket
import struct
import time
from typing import NamedTuple

KINDS = {
    "ACCESS": 0x1,
    "MODIFY": 0x2,
    "ATTRIB": 0x4,
    "CLOSE_WRITE": 0x8,
    "CLOSE_NOWRITE": 0x10,
    "OPEN": 0x20,
    "MOVED_FROM": 0x40,
    "MOVED_TO": 0x80,
    "CREATE": 0x100,
    "DELETE": 0x200,
    "DELETE_SELF": 0x400,
    "MOVE_SELF": 0x800,
}
FLAGS = {"Q_OVERFLOW": 0x4000, "IGNORED": 0x8000, "ISDIR": 0x40000000}
HEADER = struct.Struct("iIII")
PATIENCE_S = 120
libc = ctypes.CDLL(None, use_errno=True)


class Event(NamedTuple):
    watch: int
    kind: str
    name: str


class Inotify:
    """One queue of events. Taking them does not touch the files."""

    def __init__(self) -> None:
        self.fd: int = libc.inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
        if self.fd < 0:
            raise OSError(ctypes.get_errno(), "inotify_init1")

    def add(self, path: str, kinds: list[str]) -> int:
        """Watches the path for these kinds of events, and for no others from now on."""
        watch: int = libc.inotify_add_watch(self.fd, path.encode(), sum(KINDS[k] for k in kinds))
        if watch < 0:
            raise OSError(ctypes.get_errno(), "inotify_add_watch", path)
        return watch

    def take(self) -> list[Event]:
        """Returns the events that are queued."""
        events: list[Event] = []
        while True:
            try:
                data = os.read(self.fd, 1 << 16)
            except BlockingIOError:
                return events
            while data:
                watch, mask, _, length = HEADER.unpack_from(data)
                name, data = data[HEADER.size :][:length], data[HEADER.size + length :]
                kind = "|".join(word for word, bit in (KINDS | FLAGS).items() if mask & bit)
                events.append(Event(watch, kind, name.rstrip(b"\0").decode()))


def wait_until_told(unwatched: str) -> None:
    """Returns when the daemon has caused all events for the calls that have returned.

    A call can return before the daemon has noted what it has to tell. A change of `unwatched`, a
    path on the mount, passes through the daemon behind all such calls.
    """
    os.utime(unwatched)
    end = time.monotonic() + PATIENCE_S
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as daemon:
        daemon.settimeout(PATIENCE_S)
        daemon.bind("")
        daemon.connect(os.environ["QUORUMFS_TEST_INJECT"])

        def has_work(question: bytes) -> bool:
            daemon.send(question)
            return int(daemon.recv(128)) > 0

        while has_work(b"queued") or has_work(b"own"):
            if time.monotonic() > end:
                raise TimeoutError("the daemon still has events to cause")
            time.sleep(float(os.environ.get("QFS_NAP", 0.005)))
