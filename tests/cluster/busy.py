"""busy.py JOB WRITER OTHER [ARGUMENT...]: what busy files cost, and what their watchers hear.

WRITER and OTHER are the same directory on two members, directly below their mount points."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import select
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Callable, Iterator


def metric(directory: Path, name: str) -> float:
    lines = (directory.parent / ".quorum/metrics").read_text().splitlines()
    return next(float(x.split()[1]) for x in lines if x.startswith(f"quorumfs_{name} "))


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def put(path: Path, value: object) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(fd, str(value).encode())
    os.close(fd)


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, what
        select.select([], [], [], 0.01)


class Watcher(threading.Thread):
    """Notes the time of each IN_MODIFY. It reads the file f0 at each of its events."""

    def __init__(self, directory: Path, process: "subprocess.Popen[str]") -> None:
        super().__init__(daemon=True)
        self.directory, self.process = directory, process
        self.told: dict[str, float] = {}
        self.longest_silence, self.content = 0.0, ""

    def run(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            name, now = line.strip(), time.monotonic()
            self.longest_silence = max(self.longest_silence, now - self.told.get(name, now))
            self.told[name] = now
            if name == "f0":
                self.content = (self.directory / name).read_text()


@contextlib.contextmanager
def watching(directory: Path) -> Iterator[Watcher]:
    command = ["inotifywait", "-m", "-e", "modify", "--format", "%f", str(directory)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            assert process.stderr
            while "established" not in process.stderr.readline():
                assert process.poll() is None
            watcher = Watcher(directory, process)
            watcher.start()
            yield watcher
        finally:
            process.kill()


def lone(writer: Path, _other: Path, prefix: str = "f") -> None:
    """A put that stands alone has few requests, since a watcher that does not look costs none."""
    for n in range(10):
        put(writer / f"{prefix}{n}", "first")
    with watching(writer):
        before = metric(writer, "requests_total")
        own = metric(writer, "requests_total") - before
        for n in range(10):
            put(writer / f"{prefix}{n}", "second")
        each = (metric(writer, "requests_total") - before - 2 * own) / 10
    assert each <= 11, f"a lone put took {each} requests"


def writers(n: int) -> concurrent.futures.Executor:
    """In the session of a writer, a watcher would be warned of that writer's private content."""
    return concurrent.futures.ProcessPoolExecutor(n, initializer=os.setsid)


def write_often(path: Path, seconds: float, times: int = sys.maxsize) -> list[float]:
    """Returns the times between which the puts came. The last content is the number of puts."""
    ends = [time.monotonic()]
    while ends[-1] < ends[0] + seconds and len(ends) <= times:
        put(path, len(ends))
        ends.append(time.monotonic())
    return ends


def hot(writer: Path, _other: Path) -> None:
    """The bound grows with each pause of the writer, so a slow machine cannot break it."""
    put(writer / "f0", "first")
    with writers(1) as pool, watching(writer) as watcher:
        before = metric(writer, "replayed_total")
        times = pool.submit(write_often, writer / "f0", 600, 200).result()
        replays = metric(writer, "replayed_total") - before
        pauses = sum(b - a > 0.04 for a, b in zip(times, times[2:]))
        assert replays <= 4 + 2 * pauses + 2 * (time.monotonic() - times[0]), (replays, pauses)
        wait_until(lambda: watcher.content == "200", "the last close was not told")


def write_for(directory: Path, files: int, seconds: float) -> list[int]:
    """Returns the last content of each file."""
    with writers(files) as pool:
        paths = [directory / f"f{n}" for n in range(files)]
        return [len(ends) - 1 for ends in pool.map(write_often, paths, [seconds] * files)]


def transactions(writer: Path, other: Path, server: str) -> None:
    """Contents that come faster than they can be told are told at a pace, and the last comes last."""

    def commit(n: int) -> None:
        keys = (b64(f"/{writer.name}/f{i}") for i in range(20))
        steps = [{"request_put": {"key": key, "value": b64(str(n))}} for key in keys]
        connection.request("POST", "/v3/kv/txn", json.dumps({"success": steps}))
        assert json.load(connection.getresponse())["succeeded"]

    connection, n = http.client.HTTPConnection(server), 0
    commit(n)
    with watching(other) as watcher:
        before, begun = metric(other, "replayed_total"), time.monotonic()
        while time.monotonic() < begun + 3:
            commit(n := n + 1)
        rate = (metric(other, "replayed_total") - before) / (time.monotonic() - begun)
        wait_until(lambda: watcher.content == str(n), "the last content was not told")
        assert rate < 1500, f"{rate:.0f} replays a second"
        assert len(watcher.told) == 20 and watcher.longest_silence < 1


def storm(writer: Path, other: Path, files: str, seconds: str) -> None:
    """Files that never rest are told at least once a second, and their last content is told."""
    write_for(writer, int(files), 0.5)
    counts = ((other, "replayed_total"), (writer, "raft_applied_index"))
    with watching(writer) as near, watching(other) as far:
        before = [metric(*count) for count in counts]
        last = write_for(writer, int(files), float(seconds))
        replays, entries = (metric(*count) - was for count, was in zip(counts, before))
        print(f"{sum(last)} puts in {entries:.0f} entries; {replays:.0f} replays on another member")
        for watcher in near, far:
            wait_until(lambda: watcher.content == str(last[0]), "the last content was not told")
            print(f"the longest silence was {watcher.longest_silence:.2f} s")
            assert len(watcher.told) == int(files) and watcher.longest_silence < 1
        # With a sanitizer the closes come more slowly, so fewer of them wait for one entry.
        together = 2 if os.environ["QFS_SANITIZE"] else 5
        assert (
            int(files) < 32 or sum(last) > together * entries
        ), "the closes did not commit together"


JOBS: tuple[Callable[..., None], ...] = (lone, hot, transactions, storm)
(JOB,) = (job for job in JOBS if job.__name__ == sys.argv[1])
JOB(Path(sys.argv[2]), Path(sys.argv[3]), *sys.argv[4:])
