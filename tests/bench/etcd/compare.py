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
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Iterator, Optional

sys.dont_write_bytecode = True
import zones
from clusters import Cluster, ApiServer, Etcd, Failure, Mount, post

Figures = dict[str, float]  # of one run, as tests/bench/measure.c prints them
PAUSE_SECONDS = 0.4  # after a run: a server does what it has put off
BUSY_PERCENT = {"fast": 15, "zones": 40}  # the slow disks and network count as other programs
SETTLE_SECONDS = 65  # after a write: a member makes its last checkpoint
ALONE = "QFS_BENCH_ALONE"  # is set once this program has namespaces of its own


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
    files: str = ""  # arguments of `program`, if quorumfs is used through the mount
    directory: str = "written"  # of those files; no other member looks into this one
    on_follower: bool = False  # the clients; watches always go there
    length: float = 1  # of a run, in units of --seconds
    program: str = "treeload"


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


def busy_case(where: str) -> Case:
    name, row = f"mount-busy-{where}", Row("a reader beside a busy writer, rate", "rate")
    return Case(name, "busy", [row], 3, "busy", name, where == "follower")


def burst_case(name: str, keys: int, files: str, goal: Optional[float] = None) -> Case:
    first = Row(f"1,000 {files} in one commit, until the first event", "first")
    rows = [first, Row("the same, until the last event", "p50", goal)]
    load = f"burst -k {keys} -p /{name}{{turn}}/"
    return Case(name, load, rows, files=files.split()[0], directory=".", length=2, program="burst")


MOUNT_GET = Case("mount-get", "get", [Row("one reader, p50", "p50")], 3, "get", "read", True)
COMMON_CASES = [
    MOUNT_GET,
    replace(MOUNT_GET, name="mount-get-leader", on_follower=False),
    busy_case("leader"),
    busy_case("follower"),
    burst_case("mount-burst", 1000, "changed files", goal=3),
    burst_case("mount-burst-new", 1000000, "new files"),
]
GET = Case("get", "get", [Row("one linearizable reader, p50", "p50", 0.2)], on_follower=True)
FAST_CASES = [
    GET,
    Case("get64", "get -n 64 -c 2", [Row("64 readers, rate", "rate", 4)], on_follower=True),
    *COMMON_CASES,
    Case("range", "range", [Row("a range of 10,000 keys, p50", "p50", 0.8)], on_follower=True),
    Case("watch", "watch -n 500 -c 500", [Row("a put until 500 watchers have it", "p50", 0.7)]),
    Case("keepalive", "keepalive -n 64 -c 2", [Row("keepalives of 64 clients, rate", "rate")]),
    *writing_cases(3),
    Case("mount-put-follower", "put -k 1", [Row("one writer, p50", "p50")], 3, "own", "far", True),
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


def zone_cases(on_follower: bool) -> list[Case]:
    where = "follower" if on_follower else "leader"
    flushes, written = Row("flushes for a put", "flushes"), Row("written for a put", "kib")

    def case(name: str, load: str, files: str, *rows: Row, length: float = 2) -> Case:
        name = f"{name}-{where}"
        directory = name + "-{turn}" * files.startswith("create")
        return Case(name, load, list(rows), 3, files, directory, on_follower, length)

    read = Row("a read after a pause, p50", "p50", 0.1)
    one = Row("one writer, p50", "p50", 0.8 if on_follower else None)
    first = Row("a put after a pause, p50", "p50", 0.8 if on_follower else 1.0)
    pause = first, flushes, replace(written, goal=1.2)
    large = Row("a put of 6 KB after a pause, p50", "p50", 0.85)
    own = Row("64 writers of own files, rate", "rate", 2.0)
    new = Row("64 writers of new files, rate", "rate", 0.74 if on_follower else 0.84)
    return [
        replace(case("mount-pauseget", "pauseget", "pauseget", read, length=8), directory="read"),
        case("mount-pause", "pause -k 1", "pause", *pause, length=8),
        case("mount-pause6k", "pause6k -k 1", "pause6k", large, flushes, length=8),
        case("pause", "pause -k 1", "", first, length=4),
        case("mount-put", "put -k 1", "own", one, length=1),
        case("mount-put64", "put -n 64 -c 64 -k 64", "own -n 64", own, flushes, written),
        case("mount-new64", "put -n 64 -c 64 -k 1000000", "create -n 64", new),
        case("put64", "put -n 64 -c 2", "", Row("64 writers, rate", "rate", 2.0), flushes, written),
    ]


PROFILES = {
    "zones": [
        GET,
        *COMMON_CASES,
        *zone_cases(on_follower=False),
        *zone_cases(on_follower=True),
        Case("idle", "", [Row("written in an idle minute", "kib")]),
    ],
    "fast": FAST_CASES,
}
System = tuple[type[Cluster], str]  # with its program


class Bench:
    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options, self.folder = options, folder
        self.clusters: dict[System, Cluster] = {}
        self.disks: dict[Cluster, list[zones.Disk]] = {}

    def remove_clusters(self) -> None:
        while self.clusters:
            self.clusters.popitem()[1].remove()

    def keep_logs(self) -> Path:
        """Copies the logs of all members to a new directory, which stays."""
        kept = Path(tempfile.mkdtemp("", "quorumfs-logs-", self.options.dir))
        for log in self.folder.glob("*/log[0-9]"):
            shutil.copy(log, kept / f"{log.parent.name}-{log.name}")
        return kept

    def start(self, system: System, members: int) -> Cluster:
        kind, program = system
        folder = self.folder / f"{kind.__name__.lower()}{len(self.clusters)}"
        cluster = self.clusters[system] = kind(program, folder, members)
        if self.options.profile == "zones":
            self.disks[cluster] = zones.spread(cluster, self.options.build)
        cluster.start()
        return cluster

    def filled(self, system: System, members: int) -> Cluster:
        """A cluster with 10,000 keys. It is kept for the next cases."""
        if any(len(each.members) != members for each in self.clusters.values()):
            self.remove_clusters()
        if system not in self.clusters:
            fill = Case("fill", "fill -n 64", [], files="fill -n 64", directory="read")
            self.load(self.start(system, members), fill)
        return self.clusters[system]

    def command(self, cluster: Cluster, case: Case, turn: int) -> list[str]:
        leader, follower = cluster.leader_and_follower()
        member = follower if case.on_follower else leader
        if type(cluster) is Mount:
            directory = cluster.mount(member) / case.directory.format(turn=turn)
            directory.mkdir(exist_ok=True)
            program, words, target = case.program, case.files.split(), str(directory)
            if program == "burst":
                words += ["-w", str(cluster.mount(follower))]
        else:
            words = [*case.load.format(turn=turn).split(), "-w", cluster.clients[follower]]
            program, target = "etcdload", cluster.clients[member]
        seconds = str(self.options.seconds * case.length)
        return [str(self.options.build / "tests/bench" / program), *words, "-d", seconds, target]

    def load(self, cluster: Cluster, case: Case, turn: int = 0) -> Figures:
        command = self.command(cluster, case, turn)
        pids = ",".join(str(each.pid) for each in cluster.processes.values())
        traffic = zones.Traffic(self.disks[cluster]) if cluster in self.disks else None
        output = subprocess.run(
            command,
            env={**os.environ, "BENCH_JSON": "1", "BENCH_PIDS": pids},
            check=True,
            capture_output=True,
            text=True,
        )
        lines: list[Figures] = [json.loads(line) for line in output.stdout.splitlines()]
        figures = {**lines[-1], "first": lines[0]["p50"]}  # a burst has a line for the first event
        if figures["failed"] or not figures["rate"]:
            raise Failure(f"{' '.join(command)}: operations failed, or none ended: {figures}")
        time.sleep(PAUSE_SECONDS)
        return {**figures, **traffic.per(figures["operations"])} if traffic else figures

    def memory(self, system: System, case: Case) -> list[Figures]:
        """A new cluster is filled once. Each member gives a figure."""
        self.remove_clusters()
        cluster = self.start(system, case.members)
        figures = self.load(cluster, case)
        time.sleep(2)
        sizes = [{**figures, "mib": cluster.resident_mib(member)} for member in cluster.members]
        self.remove_clusters()
        return sizes

    def idle(self, clusters: list[Cluster]) -> list[list[Figures]]:
        time.sleep(SETTLE_SECONDS)
        traffics = [zones.Traffic(self.disks[cluster]) for cluster in clusters]
        time.sleep(60)
        return [[traffic.per(1)] for traffic in traffics]

    def run(self, case: Case) -> list[list[Figures]]:
        """The runs of quorumfs, and those of what it is compared with."""
        kind = Mount if case.files else ApiServer
        systems: list[System] = [(kind, str(self.options.build / "fs/quorumfs"))]
        systems += [(kind, self.options.other) if self.options.other else (Etcd, self.options.etcd)]
        if case.name == "memory":
            return [self.memory(system, case) for system in systems]
        clusters = [self.filled(system, case.members) for system in systems]
        if case.name == "idle":
            return self.idle(clusters)
        runs: dict[Cluster, list[Figures]] = {cluster: [] for cluster in clusters}
        for turn in range(self.options.runs):
            for cluster in reversed(clusters) if turn % 2 else clusters:
                figures = self.load(cluster, case, turn) if case.load else fail_over(cluster)
                runs[cluster].append(figures)
                cluster.wait_for_all()
        return [runs[cluster] for cluster in clusters]


def fail_over(cluster: Cluster) -> Figures:
    """A new put begins every 20 ms, since etcd keeps those waiting that went to the dead leader.
    Each member was read a second before, as one in use is."""
    leader, follower = cluster.leader_and_follower()
    succeeded: list[float] = []
    cluster.wait_until("all are read", lambda: all(map(cluster.serves, cluster.members)))
    time.sleep(1)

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
    if figure == "kib":
        return f"{value:.1f} KiB"
    if figure == "flushes":
        return f"{value:.2f}"
    return f"{value:.0f} us" if value < 1000 else f"{value / 1000:.2f} ms"


def table_rows(options: argparse.Namespace, case: Case, runs: list[list[Figures]]) -> Iterator[str]:
    ours, theirs = ({k: statistics.median(r[k] for r in each) for k in each[0]} for each in runs)
    cpu = f"{ours['cpu'] / theirs['cpu']:.2f}" if "cpu" in ours else ""
    busy = max(ours.get("others", 0), theirs.get("others", 0)) > BUSY_PERCENT[options.profile]
    for row in case.rows:
        ratio, goal = ours[row.figure] / theirs[row.figure] if theirs[row.figure] else None, ""
        if ratio is not None and row.goal is not None and not options.other:
            met = ratio >= row.goal if row.figure == "rate" else ratio <= row.goal
            goal = f"{row.goal}: {'met' if met else 'missed'}"
        figures = [shown(row.figure, each[row.figure]) for each in (ours, theirs)]
        figures += ["" if ratio is None else f"{ratio:.2f}{' ~' * busy}"]
        job = f"{'mount' if case.files else 'API'}, {case.members}: {row.text}"
        yield f"| {' | '.join([case.name, job, *figures, goal, cpu])} |"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    build = Path(__file__).resolve().parents[3] / "build/shipped"
    parser.add_argument("cases", nargs="*", default=["*"], help="patterns for the names of cases")
    parser.add_argument(
        "--profile",
        choices=PROFILES,
        default="zones",
        help="zones: slow disks and a slow network; fast: the disk of --dir, and loopback",
    )
    parser.add_argument("--etcd", default="etcd", help="the program")
    parser.add_argument("--other", help="another quorumfs, to run in the place of etcd")
    parser.add_argument("--build", type=Path, default=build, help="a release build with tests")
    parser.add_argument("--dir", type=Path, default="/var/tmp", help="on the disk to be used")
    parser.add_argument("--runs", type=int, default=5, help="of each system in each case")
    parser.add_argument("--seconds", type=float, default=1.25, help="of a run")
    options = parser.parse_args()
    names = [case.name for case in PROFILES[options.profile]]
    for pattern in options.cases:
        if not fnmatch.filter(names, pattern):
            parser.error(f"no case matches {pattern!r}; there are: {' '.join(names)}")
    if options.runs < 1 or not options.seconds > 0:
        parser.error("--runs and --seconds must be above 0")
    if options.other and not shutil.which(options.other):
        parser.error(f"there is no program {options.other!r}")
    if not options.other and not shutil.which(options.etcd):
        parser.error(f"there is no program {options.etcd!r}: install etcd-server, or give --etcd")
    if options.profile == "zones" and os.geteuid() != 0:
        parser.error("the profile `zones` needs root, for its disks and its network")
    tools = [f"tests/bench/{name}" for name in ("etcdload", "treeload", "burst", "slownet")]
    for program in "fs/quorumfs", "testbin/slowdisk", *tools:
        if not (options.build / program).exists():
            parser.error(f"{options.build / program} is missing: build the preset `shipped`")
    return options


def first_line(*command: object) -> str:
    return zones.run(*command).split("\n")[0]


def hardware(options: argparse.Namespace) -> str:
    if options.profile == "zones":
        return f"ext4, {zones.FLUSH_MS} ms a flush; {zones.ROUND_TRIP_MS} ms a round trip"
    disk = first_line("findmnt", "--noheadings", "--output=FSTYPE", "--target", options.dir)
    if disk in ("tmpfs", "ramfs"):
        raise Failure(f"{options.dir} is in memory, where fsync costs nothing: give another --dir")
    return disk


def compare(options: argparse.Namespace) -> None:
    ours = first_line(options.build / "fs/quorumfs", "--version")
    theirs = first_line(options.other or options.etcd, "--version")
    print(f"{ours}; {theirs}; {os.cpu_count()} cores; {hardware(options)};")
    print(f"medians of {options.runs} runs of at least {options.seconds} s.\n")
    systems = f"quorumfs | {'the other' if options.other else 'etcd'}"
    print(f"| case | way in, members: job | {systems} | ratio | goal | ratio of processor time |")
    print("| --- " * 7 + "|", flush=True)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory("", "quorumfs-", options.dir))
        if options.profile == "zones":
            zones.start_network(stack, options.build)
        bench = Bench(options, Path(folder))
        stack.callback(bench.remove_clusters)
        try:
            for case in PROFILES[options.profile]:
                if any(fnmatch.fnmatch(case.name, pattern) for pattern in options.cases):
                    print("\n".join(table_rows(options, case, bench.run(case))), flush=True)
        except Failure as error:
            raise Failure(f"{error}\nThe members' logs are in {bench.keep_logs()}") from error


def main() -> None:
    if ALONE not in os.environ:
        alone = Path(__file__).resolve().parents[2] / "lib/alone.sh"
        os.execve(alone, [str(alone), sys.executable, *sys.argv], {**os.environ, ALONE: "1"})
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
