#!/usr/bin/python3
"""Compares calls on the mount with a disk and with libfuse's passthrough example, by turns."""

import argparse
import contextlib
import ctypes
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Iterator, NamedTuple, Optional
from unittest.mock import patch

sys.dont_write_bytecode = True
from clusters import Mount
from readers import Readers

FILE = "a/b/c/d/f"
EXAMPLE = "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c"
SETTINGS = ["reads = leased", "reads = cached", "inotify = no", "linger = 1s"]
SECONDS = 0.3  # of one run


class Place(NamedTuple):
    name: str
    root: Path
    pid: Optional[int] = None  # of the daemon
    writer: Optional[Path] = None  # puts come by this mount; then only the daemon's time counts
    readers: tuple[Path, ...] = ()  # these mounts read the file meanwhile


def cpu_ns(pid: int) -> int:
    """Of a process with its descendants. Its clock also counts threads that have ended."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise ProcessLookupError(f"there is no process {pid}")
    total = time.clock_gettime_ns(clock.value)
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # the thread or its child has just ended
            total += sum(cpu_ns(int(child)) for child in (task / "children").read_text().split())
    return total


def counters(place: Place) -> tuple[int, int]:
    requests = 0
    if (place.root / ".quorum").exists():
        (place.root / ".quorum/revision").read_text()
        metrics = (place.root / ".quorum/metrics").read_text()
        requests = int(metrics.split("\nquorumfs_requests_total ")[1].split()[0])
    return cpu_ns(place.pid) if place.pid else 0, requests


@contextlib.contextmanager
def reading(mounts: tuple[Path, ...]) -> Iterator[None]:
    def read_all() -> None:
        while mounts and not done.wait(0.005):
            for mount in mounts:
                (mount / FILE).read_bytes()

    done = threading.Event()
    thread = threading.Thread(target=read_all)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def measure(calls: Path, place: Place, job: str, count: int) -> list[float]:
    """Processor time and real time in us, and requests, for one call."""
    file = (place.writer or place.root) / (FILE + ("-not" if job == "missing" else ""))
    before = counters(place)
    with reading(place.readers):
        command = [str(calls), job.replace("missing", "stat"), str(count), str(file)]
        own, real = map(int, subprocess.check_output(command).split())
    daemon, requests = (now - then for now, then in zip(counters(place), before))
    cpu = daemon + (0 if place.writer else own)
    return [cpu / count / 1000, real / count / 1000, requests / count]


def compare(options: argparse.Namespace, title: str, job: str, places: list[Place]) -> None:
    calls = options.build / "tests/bench/calls"
    counts = {p: int(SECONDS * 1e6 / measure(calls, p, job, 300)[1]) + 1 for p in places}
    runs = [{p: measure(calls, p, job, counts[p]) for p in places} for _ in range(options.runs)]
    for place in places:
        cpu, real, requests = map(statistics.median, zip(*(run[place] for run in runs)))
        print(f"| {title} | {place.name} | {cpu:.1f} | {real:.1f} | {requests:.2f} |", flush=True)


def fill(root: Path) -> None:
    (root / FILE).parent.mkdir(parents=True)
    (root / FILE).write_bytes(bytes(256))


def start_mirror(stack: contextlib.ExitStack, folder: Path) -> Place:
    program, mount = folder / "passthrough", folder / "mirror"
    flags = subprocess.check_output(["pkg-config", "--cflags", "--libs", "fuse3"], text=True)
    subprocess.run(["cc", "-O2", "-o", str(program), EXAMPLE, *flags.split()], check=True)
    mount.mkdir()
    daemon = subprocess.Popen([program, "-f", "-o", f"source={folder}/disk,cache=always", mount])
    stack.callback(daemon.wait)
    stack.callback(daemon.terminate)
    return Place("passthrough", mount, daemon.pid)


def start_tree(stack: contextlib.ExitStack, name: str, cluster: Mount) -> list[Place]:
    """Returns the leader, a follower and a reader."""
    stack.callback(cluster.remove)
    cluster.start()
    leader, follower = cluster.leader_and_follower()
    fill(cluster.mount(leader))
    readers = Readers(cluster, 1)
    stack.callback(readers.remove)
    with patch.dict(os.environ, QUORUMFS_FEEDS="0"):
        readers.join()
        readers.start()
    mounts = tuple(map(cluster.mount, cluster.members))
    return [
        Place(f"leader, {name}", mounts[leader], cluster.processes[leader].pid, readers=mounts),
        Place(f"follower, {name}", mounts[follower], cluster.processes[follower].pid),
        Place(f"reader, {name}", readers.path("mount", 0), readers.processes[0].pid),
    ]


def run(options: argparse.Namespace, stack: contextlib.ExitStack, folder: Path) -> None:
    fill(folder / "disk")
    plain = [Place("the disk", folder / "disk"), start_mirror(stack, folder)]
    trees = []
    if options.other:
        trees.append(start_tree(stack, "--other", Mount(options.other, folder / "other", 3)))
    for setting in SETTINGS:
        name, value = setting.split(" = ")
        cluster = Mount(str(options.build / "fs/quorumfs"), folder / value, 3)
        with patch.dict(os.environ, {f"QUORUMFS_{name.upper()}": value}):
            trees.append(start_tree(stack, setting, cluster))
    leaders, followers, readers = ([tree[i] for tree in trees] for i in range(3))
    print(f"Linux {os.uname().release}; medians of {options.runs} runs.\n")
    print("| job | where | processor time, us | time, us | requests |\n" + "| --- " * 5 + "|")
    for job in "stat", "missing", "read":
        compare(options, job, job, plain + followers + readers)
    compare(options, "put", "put", [leader._replace(readers=()) for leader in leaders])
    compare(options, "put, all members read", "put", leaders)
    fed = [reader._replace(writer=leader.root) for reader, leader in zip(readers, leaders)]
    compare(options, "a put of the leader", "put", fed)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    build = Path(__file__).resolve().parents[3] / "build/shipped"
    parser.add_argument("--build", type=Path, default=build)
    parser.add_argument("--other", help="another program quorumfs, such as the last release")
    parser.add_argument("--dir", default="/var/tmp", help="on the disk that is compared")
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.dir) as folder, contextlib.ExitStack() as stack:
        run(options, stack, Path(folder))


if __name__ == "__main__":
    main()
