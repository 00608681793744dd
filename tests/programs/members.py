"""Members of $QUORUMFS that a test program starts, restarts and stops by itself."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

PATIENCE_S = 120


def wait_until(condition: Callable[[], bool]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end, "the time is up"
        time.sleep(0.01)


def quorumfs(*words: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen([os.environ["QUORUMFS"], *words], stdout=subprocess.DEVNULL)


class Member:
    def __init__(self, directory: str, *options: str) -> None:
        self.data, self.tree = Path(directory, "data"), f"{directory}/tree"
        self.options = ["--linger", "1m", *options]
        self.restarts = 0

    def command(self, *words: str) -> None:
        assert quorumfs(*words).wait() == 0, words

    def launch(self) -> subprocess.Popen[bytes]:
        return quorumfs("mount", str(self.data), self.tree, *self.options)

    def start(self) -> None:
        assert self.launch().wait() == 0

    def pid(self) -> int:
        return int((self.data / "lock").read_text())

    def restart(self, how: signal.Signals) -> None:
        if how == signal.SIGHUP:
            self.command("stop", "--keep-mount", self.tree)
        else:  # the next start does not wait until the daemon is gone
            os.statvfs(self.tree)  # a commit is noted after its answer, but before the next request
            os.kill(self.pid(), how)
        self.start()
        self.restarts += 1

    def revision(self) -> int:
        return int(Path(self.tree, ".quorum/revision").read_text())

    def can_write(self) -> bool:
        """After a success, no earlier change of this member can take effect any more."""
        try:
            os.utime(self.tree)
        except OSError:
            return False
        return True


def free_addresses(count: int) -> list[str]:
    """They lie in a loopback network that no other test uses."""
    host = f"127.{1 + os.getpid() // 65536}.{os.getpid() // 256 % 256}.{os.getpid() % 256}"
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server((host, 0))) for _ in range(count)]
        ports = [listener.getsockname()[1] for listener in listeners]
    return [f"{host}:{port}" for port in ports]


def start_pair(directory: str, *options: str) -> list[Member]:
    """A cluster of two. It has no majority while either member is away."""
    members = [Member(f"{directory}/{number}", *options) for number in (1, 2)]
    cluster = ",".join(f"{n}={address}" for n, address in enumerate(free_addresses(2), 1))
    for number, member in enumerate(members, 1):
        member.data.parent.mkdir()
        words = ["--id", str(number), "--cluster", cluster, "--key", f"{directory}/key"]
        member.command("init", str(member.data), *words)
    assert [start.wait() for start in [member.launch() for member in members]] == [0, 0]
    return members
