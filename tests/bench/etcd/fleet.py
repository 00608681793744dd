#!/usr/bin/env python3
"""Three members and many readers on this machine. Prints what they cost, and how they heal.

It fails only if a change is lost, repeated or out of order, or if hashes differ.
"""

import argparse
import json
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Iterable

from clusters import Cluster, Etcd, Failure, Mount
from readers import Readers, Watchers, status_of

VALUE = b"v" * 256


def processor_seconds(pids: Iterable[int]) -> float:
    """Linux names the clock of a process by its id."""
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in pids)


def family(pid: int) -> list[int]:
    """A mount and its helper processes."""
    children = Path(f"/proc/{pid}/task").glob("*/children")
    return [pid, *(int(child) for each in children for child in each.read_text().split())]


def sent_by(pid: int) -> tuple[int, int]:
    """TCP segments with data, and their bytes, on the open connections of a process."""
    text = subprocess.run(["ss", "-HOtinp"], check=True, capture_output=True, text=True).stdout
    own = "".join(line for line in text.splitlines() if f"pid={pid}," in line)
    segments, size = (re.findall(rf"{name}:(\d+)", own) for name in ("data_segs_out", "bytes_sent"))
    return sum(map(int, segments)), sum(map(int, size))


def memory_mib(pids: list[int], kind: str) -> float:
    texts = [Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids]
    return sum(int(text.split(f"\n{kind}:")[1].split()[0]) for text in texts) / 1024


def medians(rows: list[list[float]]) -> list[float]:
    return [statistics.median(row[i] for row in rows) for i in range(len(rows[0]))]


def quantiles(seconds: list[float]) -> str:
    p99 = sorted(seconds)[len(seconds) * 99 // 100]
    return f"p50 {statistics.median(seconds) * 1e3:.1f} ms, p99 {p99 * 1e3:.1f} ms"


class Bench:
    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options, self.folder = options, folder
        self.cluster = Mount(options.program, folder / "fleet", 3)
        self.readers = Readers(self.cluster, options.readers)
        self.watchers = Watchers(self.readers, "watched")
        self.others: list[Cluster] = []
        self.number = 0  # of the last file that was put
        self.putting = threading.Lock()
        self.pace = max(
            0.1, options.readers * 0.002
        )  # seconds between puts that this machine bears

    def fill(self, cluster: Mount) -> None:
        cluster.start()
        top = cluster.mount(cluster.leader_and_follower()[0])
        for directory in ("watched", "files"):
            (top / directory).mkdir()
        for number in range(self.options.files):
            (top / "files" / str(number)).write_bytes(VALUE)

    def start(self) -> None:
        self.fill(self.cluster)
        begun = time.monotonic()
        self.readers.join()
        joined = time.monotonic()
        self.readers.start()
        print(
            f"{len(self.readers.all)} readers with {self.options.files} files have joined in "
            f"{joined - begun:.1f} s, and started in {time.monotonic() - joined:.1f} s"
        )
        self.watchers.start(self.readers.all)

    def remove(self) -> None:
        self.watchers.stop(self.watchers.processes)
        self.readers.remove()
        for cluster in [self.cluster, *self.others]:
            cluster.remove()

    def put(self, directory: Path) -> int:
        with self.putting:
            (directory / str(self.number + 1)).write_bytes(VALUE)
            self.number += 1
            return self.number

    def watched(self, cluster: Mount) -> Path:
        return cluster.mount(cluster.leader_and_follower()[0]) / "watched"

    def families(self) -> list[list[int]]:
        return [family(each.pid) for each in self.readers.processes.values()]

    def idle(self) -> None:
        time.sleep(5)
        members = [each.pid for each in self.cluster.processes.values()]
        groups, seconds = [members, *self.families()], 20
        before = [processor_seconds(pids) for pids in groups]
        time.sleep(seconds)
        top, *shares = [(processor_seconds(g) - was) / seconds for g, was in zip(groups, before)]
        own = [memory_mib(pids, "Pss") for pids in groups[1:]]
        resident = statistics.median(memory_mib(pids[:1], "Rss") for pids in groups[1:])
        print(
            f"idle: a reader takes {statistics.median(shares):.3%} of a core (most "
            f"{max(shares):.3%}), and {statistics.median(own):.1f} MiB (most {max(own):.1f}; "
            f"{resident:.1f} resident with the libraries); the members take {top:.1%}"
        )

    def wake_ours(self, puts: int) -> tuple[list[float], float]:
        """For each put the time until all have it, and the processor time that one takes."""
        servers = [*self.cluster.processes.values(), *self.watchers.processes.values()]
        pids = sum(self.families(), [each.pid for each in servers] + [os.getpid()])
        directory, seconds, before = self.watched(self.cluster), [], processor_seconds(pids)
        for _ in range(puts):
            begun = time.monotonic()
            self.watchers.wait_for(self.put(directory))
            seconds.append(time.monotonic() - begun)
            time.sleep(0.01)
        return seconds, (processor_seconds(pids) - before) / puts

    def wake_etcd(self, etcd: Etcd) -> dict[str, float]:
        leader, follower = etcd.leader_and_follower()
        count, program = str(len(self.readers.all)), self.options.build / "tests/bench/etcdload"
        command = [program, "watch", "-n", count, "-c", count, "-d", "2"]
        output = subprocess.run(
            [*command, "-w", etcd.clients[follower], etcd.clients[leader]],
            env={**os.environ, "BENCH_JSON": "1"},
            check=True,
            capture_output=True,
        )
        figures: dict[str, float] = json.loads(output.stdout)
        return figures

    def wake(self) -> None:
        etcd = Etcd(self.options.etcd, self.folder / "etcd", 3)
        self.others.append(etcd)
        etcd.start()
        runs = [(self.wake_ours(40), self.wake_etcd(etcd)) for _ in range(5)]
        self.others.pop().remove()
        work = statistics.median(ours[1] for ours, _ in runs)
        p50, p99 = (statistics.median(run[1][name] for run in runs) for name in ("p50", "p99"))
        print(
            f"wake: inotifywait on all: {quantiles([s for ours, _ in runs for s in ours[0]])}; "
            f"floor {work / len(os.sched_getaffinity(0)) * 1e3:.1f} ms ({work * 1e3:.1f} ms of "
            f"processor time); etcd's watchers: p50 {p50 / 1e3:.1f} ms, p99 {p99 / 1e3:.1f} ms"
        )

    def cost(self, cluster: Mount, puts: int = 20) -> list[float]:
        """For a put: processor time, messages and bytes of the leader, then those of the others."""

        def figures() -> list[float]:
            rows = [[processor_seconds([pid]), *sent_by(pid)] for pid in pids]
            return [*rows[0], *(a + b for a, b in zip(*rows[1:]))]

        leader, _ = cluster.leader_and_follower()
        pids = [cluster.processes[(leader + i) % 3].pid for i in range(3)]
        directory, first = self.watched(cluster), self.number
        before, begun = figures(), time.monotonic()
        for i in range(puts):
            self.put(directory)
            while (left := begun + (i + 1) * self.pace - time.monotonic()) > 0:
                self.watchers.read(left)
        if cluster is not self.cluster:
            self.number = first
        return [(now - was) / puts for was, now in zip(before, figures())]

    def leader(self) -> None:
        bare = Mount(self.options.program, self.folder / "bare", 3)
        self.others.append(bare)
        self.fill(bare)
        runs = [(self.cost(self.cluster), self.cost(bare)) for _ in range(5)]
        self.others.pop().remove()
        ours, without = (medians([run[k] for run in runs]) for k in (0, 1))
        mounts = map(self.cluster.mount, self.cluster.members)
        children = sum(int(status_of(mount)["readers_direct"]) for mount in mounts)
        for i, (name, unit) in enumerate([("us", 1e6), ("messages", 1), ("bytes", 1)]):
            print(
                f"leader: a put takes {ours[i] * unit:.1f} {name}, and {without[i] * unit:.1f} "
                f"without readers: {ours[i] / without[i]:.2f}; a follower needs "
                f"{(ours[i + 3] - without[i + 3]) * unit / children:.1f} for each child"
            )

    def busy(self) -> None:
        """One writer, as quick as the readers allow. With few readers their caches stay warm."""
        directory, first, families = self.watched(self.cluster), self.number, self.families()
        before = [(processor_seconds(pids), sent_by(pids[0])[1]) for pids in families]
        begun = time.monotonic()
        while time.monotonic() - begun < 5:
            self.watchers.wait_for(self.put(directory))
        puts, rate = self.number - first, (self.number - first) / (time.monotonic() - begun)
        work = [processor_seconds(pids) - was[0] for pids, was in zip(families, before)]
        sent = sum(sent_by(pids[0])[1] - was[1] for pids, was in zip(families, before))
        fed = sum(int(self.readers.status(r)["readers_direct"]) for r in self.readers.all)
        print(
            f"busy: at {rate:.0f} puts a second one takes a reader and its watcher's events "
            f"{statistics.median(work) / puts * 1e6:.0f} us"
            + (f"; a reader sends {sent / puts / fed:.0f} bytes to each child" if fed else "")
        )

    def kill_half(self, chance: random.Random, directory: Path) -> tuple[int, float]:
        """How many were killed, and when all others had a change of after that."""
        inner = [r for r in self.readers.all if self.readers.status(r)["readers_direct"] != "0"]
        victims = chance.sample(inner, (len(inner) + 1) // 2)
        if not victims:
            raise Failure("no reader feeds another one: use more readers, or a lower --feeds")
        self.watchers.wait_for(self.put(directory))
        self.watchers.stop(victims)
        begun = time.monotonic()
        self.readers.kill(victims)
        self.watchers.wait_for(self.put(directory))
        seconds = time.monotonic() - begun
        self.readers.unmount(victims)
        self.readers.start()
        self.watchers.start(victims)
        self.watchers.check_order()
        return len(victims), seconds

    def halves(self) -> None:
        def write() -> None:
            while not over.wait(self.pace):
                self.put(directory)

        over, directory = threading.Event(), self.watched(self.cluster)
        chance, writer = random.Random(self.options.seed), threading.Thread(target=write)
        writer.start()
        try:
            rounds = [self.kill_half(chance, directory) for _ in range(self.options.rounds)]
        finally:
            over.set()
            writer.join()
        counts, seconds = zip(*rounds)
        depth = status_of(self.cluster.mount(0))["readers_depth"]
        print(
            f"halves: {min(counts)} to {max(counts)} inner readers killed, {len(rounds)} times: all "
            f"others were back in {statistics.median(seconds):.2f} s (most {max(seconds):.2f} s); "
            f"depth {depth} at the end"
        )

    def check(self) -> None:
        self.watchers.wait_for(self.put(self.watched(self.cluster)))
        self.watchers.check_order()
        mounts = [self.readers.path("mount", reader) for reader in self.readers.all]
        hashes = {(each / ".quorum/hash").read_text() for each in [self.cluster.mount(0), *mounts]}
        if len(hashes) != 1:
            raise Failure(f"the hashes differ: {hashes}")
        print(f"all have seen each of {self.number} changes in order, and have the same hash")


def parse() -> argparse.Namespace:
    cases = ["idle", "wake", "leader", "busy", "halves"]
    build = Path(__file__).resolve().parents[3] / "build/shipped"
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", default=cases, help=" ".join(cases))
    parser.add_argument("--readers", type=int, default=200)
    parser.add_argument("--files", type=int, default=10000, help="in the tree")
    parser.add_argument("--feeds", help="the setting of all members and readers")
    parser.add_argument("--rounds", type=int, default=20, help="of halves")
    parser.add_argument("--seed", type=int, default=1, help="of halves")
    parser.add_argument("--build", type=Path, default=build)
    parser.add_argument("--program", help="quorumfs; else that of the build")
    parser.add_argument("--etcd", default="etcd")
    parser.add_argument("--dir", default="/var/tmp", help="for the data")
    parser.add_argument("--logs", type=Path, help="a directory that gets the logs of the readers")
    options = parser.parse_args()
    if unknown := set(options.cases) - set(cases):
        parser.error(f"unknown cases: {' '.join(sorted(unknown))}")
    if "wake" in options.cases and not shutil.which(options.etcd):
        parser.error(f'there is no "{options.etcd}": install etcd-server, or name it with --etcd')
    options.program = options.program or str(options.build / "fs/quorumfs")
    return options


def main() -> None:
    options = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that all is taken down
    if options.feeds:
        os.environ["QUORUMFS_FEEDS"] = options.feeds
    with tempfile.TemporaryDirectory(dir=options.dir, prefix="fleet.") as folder:
        bench = Bench(options, Path(folder))
        try:
            bench.start()
            for case in options.cases:
                getattr(bench, case)()
                sys.stdout.flush()
            bench.check()
        except (Failure, subprocess.CalledProcessError) as failure:
            sys.exit(f"fleet.py: {failure} {getattr(failure, 'stderr', '')}")
        finally:
            for log in bench.cluster.folder.glob("readers/log*") if options.logs else []:
                shutil.copy(log, options.logs)
            bench.remove()


if __name__ == "__main__":
    main()
