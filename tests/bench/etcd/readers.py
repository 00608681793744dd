"""Readers of a cluster on loopback, each with a mount, and inotifywait on each of them."""

import os
import select
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Iterable

from clusters import Failure, Mount

PORT = 7400


def status_of(mount: Path) -> dict[str, str]:
    """Empty while nothing is mounted there."""
    try:
        lines = (mount / ".quorum/status").read_text().splitlines()
    except FileNotFoundError:
        return {}
    return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}


class Readers:
    """Readers are numbered from 0. Each has a loopback address of its own."""

    def __init__(self, cluster: Mount, count: int) -> None:
        self.cluster, self.all = cluster, range(count)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def path(self, kind: str, reader: int) -> Path:
        return self.cluster.folder / "readers" / f"{kind}{reader}"

    def status(self, reader: int) -> dict[str, str]:
        return status_of(self.path("mount", reader))

    def join(self) -> None:
        def run(*words: object) -> str:
            command = [self.cluster.program, *map(str, words)]
            return subprocess.run(command, check=True, capture_output=True, text=True).stdout

        def join_one(reader: int) -> None:
            self.path("mount", reader).mkdir(parents=True)
            address = f"127.1.{reader // 250}.{reader % 250 + 1}:{PORT}"
            run("join", self.path("data", reader), line, "--listen", address)

        mount = self.cluster.mount(0)
        line = run("member", "add", "--mount", mount, "--reader", "--uses", len(self.all)).strip()
        with ThreadPoolExecutor(32) as pool:
            list(pool.map(join_one, self.all))

    def launch(self, reader: int) -> None:
        paths = [self.path("data", reader), self.path("mount", reader)]
        with open(self.path("log", reader), "ab") as log:
            self.processes[reader] = subprocess.Popen(
                [self.cluster.program, "mount", "-f", *paths],
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def start(self) -> None:
        """Starts those that do not run, and waits until they are fed."""
        missing = [reader for reader in self.all if reader not in self.processes]
        for reader in missing:
            self.launch(reader)
        for reader in missing:
            self.wait_until_fed(reader)

    def wait_until_fed(self, reader: int) -> None:
        def is_fed() -> bool:
            if self.processes[reader].poll() is not None:
                log = self.path("log", reader).read_text(errors="replace")
                raise Failure(f"reader {reader} has ended:\n{log[-2000:]}")
            return self.status(reader).get("depth", "0") != "0"

        self.cluster.wait_until(f"reader {reader} is fed", is_fed)

    def kill(self, readers: Iterable[int]) -> None:
        """All at the same moment. Their dead mounts stay until `unmount`."""
        processes = [self.processes.pop(reader) for reader in readers]
        for process in processes:
            process.kill()
        for process in processes:
            process.wait()

    def unmount(self, readers: Iterable[int]) -> None:
        for reader in readers:
            subprocess.run(["fusermount3", "-uqz", self.path("mount", reader)], check=False)

    def remove(self) -> None:
        self.kill(list(self.processes))
        self.unmount(reader for reader in self.all if self.path("log", reader).exists())


class Watchers:
    """inotifywait on one directory of each reader. Its files have numbers as names."""

    def __init__(self, readers: Readers, directory: str) -> None:
        self.readers, self.directory = readers, directory
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.by_descriptor: dict[int, int] = {}
        self.seen: dict[int, list[int]] = {}
        self.poll = select.epoll()

    def start(self, readers: Iterable[int]) -> None:
        begun = list(readers)
        for reader in begun:
            directory = self.readers.path("mount", reader) / self.directory
            self.processes[reader] = subprocess.Popen(
                ["inotifywait", "-m", "-e", "close_write", "--format", "%f", directory],
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            )
        for reader in begun:
            output, errors = self.processes[reader].stdout, self.processes[reader].stderr
            assert output and errors
            if not any(b"established" in line for line in errors):
                raise Failure(f"inotifywait has not started on reader {reader}")
            self.by_descriptor[output.fileno()] = reader
            self.seen[reader] = []
            self.poll.register(output, select.EPOLLIN)

    def stop(self, readers: Iterable[int]) -> None:
        for reader in list(readers):
            process = self.processes.pop(reader)
            process.kill()
            process.communicate()
            self.seen.pop(reader, None)

    def read(self, seconds: float) -> None:
        """Takes what has come, or waits that long for something."""
        for descriptor, _ in self.poll.poll(seconds):
            lines = os.read(descriptor, 1 << 20)  # each line is written at once
            if not lines:
                raise Failure(f"inotifywait has ended on reader {self.by_descriptor[descriptor]}")
            self.seen[self.by_descriptor[descriptor]] += map(int, lines.split())

    def lacking(self, number: int, among: Iterable[int]) -> list[int]:
        return [each for each in among if not self.seen[each] or self.seen[each][-1] < number]

    def wait_for(self, number: int) -> None:
        """Until all have seen that file."""
        deadline, waiting = time.monotonic() + 60, self.lacking(number, self.seen)
        while waiting:
            if time.monotonic() > deadline:
                raise Failure(f"the readers {waiting} have not seen file {number}")
            self.read(1)
            waiting = self.lacking(number, waiting)

    def check_order(self) -> None:
        """Each has seen every file since it began, once and in order."""
        for reader, seen in self.seen.items():
            if seen and seen != list(range(seen[0], seen[0] + len(seen))):
                raise Failure(f"reader {reader} has seen the files {seen}")
