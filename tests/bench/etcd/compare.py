#!/usr/bin/python3
"""Runs quorumfs and etcd by turns on this machine, and prints the medians as a Markdown table."""

import argparse
import contextlib
import fnmatch
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator, Optional

sys.dont_write_bytecode = True
from clusters import Cluster, Door, Etcd, Failure, Mount, post

Figures = dict[str, float]  # of one run, as tests/bench/measure.c prints them
PAUSE_SECONDS = 0.4  # after a run: a server does what it has put off
BUSY_PERCENT = 15


@dataclass(frozen=True)
class Row:
    text: str
    figure: str
    goal: Optional[float] = None  # for ours / etcd's: the least for a rate, else the most


@dataclass(frozen=True)
class Case:
    name: str
    load: str  # arguments of etcdload
    rows: list[Row]
    members: int = 3
    files: str = ""  # arguments of treeload, if quorumfs is used through the mount
    directory: str = "written"  # of those files; no other member looks into this one


def writing_cases(members: int) -> list[Case]:
    suffix, three = ("", True) if members == 3 else ("-alone", False)
    p50, longest = "one writer, p50", Row("one writer, the longest put", "max")
    rate, p99 = "64 writers, rate", "64 writers, p99"
    many = [Row(rate, "rate", 1.5 if three else None), Row(p99, "p99", 0.8 if three else None)]
    own = [
        Row("64 writers of own files, rate", "rate", 1.0 if three else None),
        Row(p99, "p99", 0.9 if three else None),
    ]
    return [
        Case(f"put{suffix}", "put", [Row(p50, "p50", 0.9 if three else None), longest], members),
        Case(f"put64{suffix}", "put -n 64 -c 2", many, members),
        Case(f"mount-put{suffix}", "put -k 1", [Row(p50, "p50"), longest], members, "own"),
        Case(f"mount-put64{suffix}", "put -n 64 -c 64 -k 64", own, members, "own -n 64"),
    ]


CASES = [
    Case("get", "get", [Row("one linearizable reader, p50", "p50", 0.2)]),
    Case("get64", "get -n 64 -c 2", [Row("64 readers, rate", "rate", 4)]),
    Case("mount-get", "get", [Row("one reader, p50", "p50")], files="get", directory="read"),
    Case("range", "range", [Row("a range of 10,000 keys, p50", "p50", 0.8)]),
    Case("watch", "watch -n 500 -c 500", [Row("a put until 500 watchers have it", "p50", 0.7)]),
    Case("keepalive", "keepalive -n 64 -c 2", [Row("keepalives of 64 clients, rate", "rate")]),
    *writing_cases(3),
    Case(
        "mount-put64-shared",
        "put -n 64 -c 64 -k 64",
        [Row("the same, in a directory that all members use, rate", "rate", 0.8)],
        files="own -n 64",
        directory=".",
    ),
    Case(
        "mount-new64",
        "put -n 64 -c 64 -k 1000000",
        [Row("64 writers of new files, rate", "rate", 0.6)],
        files="create -n 64",
        directory="new-{turn}",
    ),
    Case("txn", "txn", [Row("a Txn of 100 puts, p50", "p50")]),
    Case("memory", "fill -n 64 -c 2 -k 100000", [Row("memory with 100,000 keys", "mib", 0.6)]),
    Case("failover", "", [Row("the leader is killed, until a put succeeds", "outage")]),
    *writing_cases(1),
]


class Bench:
    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options, self.folder = options, folder
        self.clusters: dict[type[Cluster], Cluster] = {}

    def remove_clusters(self) -> None:
        while self.clusters:
            self.clusters.popitem()[1].remove()

    def start(self, kind: type[Cluster], members: int) -> Cluster:
        program = self.options.etcd if kind is Etcd else str(self.options.build / "fs/quorumfs")
        self.clusters[kind] = kind(program, self.folder / kind.__name__.lower(), members)
        self.clusters[kind].start()
        return self.clusters[kind]

    def filled(self, kind: type[Cluster], members: int) -> Cluster:
        """A cluster with 10,000 keys. It is kept for the next cases."""
        if any(len(each.members) != members for each in self.clusters.values()):
            self.remove_clusters()
        if kind not in self.clusters:
            self.load(self.start(kind, members), "fill -n 64", "read")
        return self.clusters[kind]

    def load(self, cluster: Cluster, arguments: str, directory: str = ".") -> Figures:
        """Reads and watches go to a follower, the rest to the leader."""
        leader, follower = cluster.leader_and_follower()
        words = arguments.split() + ["-d", str(self.options.seconds)]
        member = follower if words[0] in ("get", "range") else leader
        if type(cluster) is Mount:
            (cluster.mount(member) / directory).mkdir(exist_ok=True)
            program, target = "treeload", [str(cluster.mount(member) / directory)]
        else:
            program, target = "etcdload", ["-w", cluster.clients[follower], cluster.clients[member]]
        pids = ",".join(str(each.pid) for each in cluster.processes.values())
        output = subprocess.run(
            [self.options.build / "tests/bench" / program, *words, *target],
            env={**os.environ, "BENCH_JSON": "1", "BENCH_PIDS": pids},
            check=True,
            capture_output=True,
            text=True,
        )
        figures: Figures = json.loads(output.stdout)
        if figures["failed"] or not figures["rate"]:
            raise Failure(f"{program} {arguments}: operations failed, or none ended: {figures}")
        time.sleep(PAUSE_SECONDS)
        return figures

    def memory(self, kind: type[Cluster], case: Case) -> list[Figures]:
        """A new cluster is filled once. Each member gives a figure."""
        self.remove_clusters()
        cluster = self.start(kind, case.members)
        figures = self.load(cluster, case.load)
        time.sleep(2)
        sizes = [{**figures, "mib": cluster.resident_mib(member)} for member in cluster.members]
        self.remove_clusters()
        return sizes

    def run(self, case: Case) -> list[list[Figures]]:
        """The runs of quorumfs, and those of etcd."""
        if case.name == "memory":
            return [self.memory(kind, case) for kind in (Door, Etcd)]
        ours = self.filled(Mount if case.files else Door, case.members)
        etcd = self.filled(Etcd, case.members)
        runs: dict[Cluster, list[Figures]] = {ours: [], etcd: []}
        for turn in range(self.options.runs):
            for cluster in (etcd, ours) if turn % 2 else (ours, etcd):
                load = case.files if cluster is ours and case.files else case.load
                directory = case.directory.format(turn=turn)
                figures = self.load(cluster, load, directory) if load else fail_over(cluster)
                runs[cluster].append(figures)
        return list(runs.values())


def fail_over(cluster: Cluster) -> Figures:
    """A new put begins every 20 ms, since etcd keeps those waiting that went to the dead leader."""
    leader, follower = cluster.leader_and_follower()
    succeeded: list[float] = []

    def put() -> None:
        if post(cluster.clients[follower], "kv/put", {"key": "L3g="}, timeout=0.5) is not None:
            succeeded.append(time.monotonic())

    def try_another() -> bool:
        pool.submit(put)
        return bool(succeeded)

    with ThreadPoolExecutor(32) as pool:
        start = time.monotonic()
        cluster.kill(leader)
        cluster.wait_until("a put succeeds", try_another)
    cluster.start()
    time.sleep(PAUSE_SECONDS)
    return {"outage": (min(succeeded) - start) * 1e6}


def shown(figure: str, value: float) -> str:
    if figure == "rate":
        return f"{value:,.0f}/s"
    if figure == "mib":
        return f"{value:.0f} MiB"
    return f"{value:.0f} us" if value < 1000 else f"{value / 1000:.2f} ms"


def table_rows(case: Case, runs: list[list[Figures]]) -> Iterator[str]:
    ours, etcd = ({k: statistics.median(r[k] for r in each) for k in each[0]} for each in runs)
    cpu = f"{ours['cpu'] / etcd['cpu']:.2f}" if "cpu" in ours else ""
    busy = max(ours.get("others", 0), etcd.get("others", 0)) > BUSY_PERCENT
    for row in case.rows:
        ratio, goal = ours[row.figure] / etcd[row.figure], ""
        if row.goal is not None:
            met = ratio >= row.goal if row.figure == "rate" else ratio <= row.goal
            goal = f"{row.goal}: {'met' if met else 'missed'}"
        figures = [shown(row.figure, each[row.figure]) for each in (ours, etcd)]
        job = f"{'mount' if case.files else 'API'}, {case.members}: {row.text}"
        cells = [case.name, job, *figures, f"{ratio:.2f}{' ~' * busy}", goal, cpu]
        yield f"| {' | '.join(cells)} |"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    names = [case.name for case in CASES]
    build = Path(__file__).resolve().parents[3] / "build/shipped"
    parser.add_argument("cases", nargs="*", default=["*"], help="patterns of: " + " ".join(names))
    parser.add_argument("--etcd", default="etcd", help="the program")
    parser.add_argument("--build", type=Path, default=build, help="a release build with tests")
    parser.add_argument("--dir", type=Path, default="/var/tmp", help="on the disk to be used")
    parser.add_argument("--runs", type=int, default=5, help="of each system in each case")
    parser.add_argument("--seconds", type=float, default=1.25, help="of a run")
    options = parser.parse_args()
    for pattern in options.cases:
        if not fnmatch.filter(names, pattern):
            parser.error(f"no case matches {pattern!r}; there are: {' '.join(names)}")
    if options.runs < 1 or not options.seconds > 0:
        parser.error("--runs and --seconds must be above 0")
    if not shutil.which(options.etcd):
        parser.error(f"there is no program {options.etcd!r}: install etcd-server, or give --etcd")
    for program in "fs/quorumfs", "tests/bench/etcdload", "tests/bench/treeload":
        if not (options.build / program).exists():
            parser.error(f"{options.build / program} is missing: build the preset `shipped`")
    return options


def first_line(*command: object) -> str:
    words = [str(word) for word in command]
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.split("\n")[0]


def compare(options: argparse.Namespace) -> None:
    disk = first_line("findmnt", "--noheadings", "--output=FSTYPE", "--target", options.dir)
    if disk in ("tmpfs", "ramfs"):
        raise Failure(f"{options.dir} is in memory, where fsync costs nothing: give another --dir")
    ours = first_line(options.build / "fs/quorumfs", "--version")
    print(f"{ours}; {first_line(options.etcd, '--version')}; {os.cpu_count()} cores; {disk};")
    print(f"medians of {options.runs} runs of {options.seconds} s.\n")
    print(
        "| case | way in, members: job | quorumfs | etcd | ratio | goal | ratio of processor time |"
    )
    print("| --- " * 7 + "|", flush=True)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory("", "quorumfs-", options.dir))
        bench = Bench(options, Path(folder))
        stack.callback(bench.remove_clusters)
        for case in CASES:
            if any(fnmatch.fnmatch(case.name, pattern) for pattern in options.cases):
                print("\n".join(table_rows(case, bench.run(case))), flush=True)


def main() -> None:
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        compare(parse_options())
    except subprocess.CalledProcessError as error:
        sys.exit(f"compare.py: {error}\n{error.stderr}")
    except Failure as error:
        sys.exit(f"compare.py: {error}")


if __name__ == "__main__":
    main()
