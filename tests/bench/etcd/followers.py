#!/usr/bin/env python3
"""Many followers with a token on three members, beside as many watchers of etcd. It prints figures."""

import argparse
import contextlib
import json
import os
import resource
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from clusters import Cluster, Etcd, Mount
from disk import cpu_ns

BUILD = Path(__file__).resolve().parents[3] / "build/shipped"
ROUNDS = 7


class Closed(Mount):
    def init(self, member: int) -> None:
        cluster = ",".join(f"{i + 1}={self.peers[i]}" for i in self.members)
        options = ["--id", str(member + 1), "--cluster", cluster, "--key", f"{self.folder}/key"]
        subprocess.run(
            [self.program, "init", str(self.data(member)), *options],
            check=True,
            capture_output=True,
        )
        self.mount(member).mkdir()

    def term(self, member: int) -> int:
        return int(json.loads((self.mount(member) / ".quorum/status.json").read_text())["term"])


def servers_ms(cluster: Cluster) -> float:
    return sum(cpu_ns(process.pid) for process in cluster.processes.values()) / 1e6


def figures(command: list[str], cluster: Cluster) -> dict[str, float]:
    pids = ",".join(str(process.pid) for process in cluster.processes.values())
    environment = os.environ | {"BENCH_JSON": "1", "BENCH_PIDS": pids}
    return dict(json.loads(subprocess.check_output(command, env=environment)))


class Fleet:
    def __init__(self, options: argparse.Namespace, cluster: Closed, line: Path) -> None:
        self.cluster, self.number = cluster, 0
        self.copies = [cluster.folder / f"copy{i}" for i in range(options.real)]
        self.load = subprocess.Popen(
            [f"{options.build}/tests/bench/tokenload", str(options.n - options.real), line, "conf"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        self.real = [
            subprocess.Popen(
                [cluster.program, "follow", "conf", copy, "--token-file", line],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            for copy in self.copies
        ]

    def end(self) -> None:
        for process in self.load, *self.real:
            process.kill()
            process.wait()

    def await_all(self) -> None:
        assert self.load.stdout and self.load.stdout.readline()
        text = (self.cluster.mount(0) / "conf/f").read_text()
        for copy in self.copies:
            while not (copy / "f").exists() or (copy / "f").read_text() != text:
                time.sleep(0.005)

    def change(self) -> tuple[float, float]:
        """Seconds until all have it, and the members' milliseconds until all have reported."""
        self.number += 1
        began, cpu = time.monotonic(), servers_ms(self.cluster)
        (self.cluster.mount(0) / "conf/f").write_text(f"{self.number:256}")
        self.await_all()
        took = time.monotonic() - began
        time.sleep(max(0, 1.5 - took))
        return took, servers_ms(self.cluster) - cpu


def write_rate(options: argparse.Namespace, cluster: Closed) -> float:
    load = [f"{options.build}/tests/bench/treeload", "own", "-n", "16", "-d", "3"]
    return figures([*load, f"{cluster.mount(0)}/outside"], cluster)["rate"]


def resident_kib(cluster: Cluster) -> float:
    return sum(map(cluster.resident_mib, cluster.members)) * 1024


def own_kib(pid: int) -> int:
    return int(Path(f"/proc/{pid}/smaps_rollup").read_text().split("Pss:")[1].split()[0])


def measure_fleet(options: argparse.Namespace, cluster: Closed, fleet: Fleet) -> None:
    times, costs = zip(*(fleet.change() for _ in range(ROUNDS)))
    print(
        f"a change until all have it: {statistics.median(times):.2f} s, at most {max(times):.2f} s"
    )
    print(f"the members' processor time for it, in 1.5 s: {statistics.median(costs):.0f} ms")
    cpu = servers_ms(cluster)
    time.sleep(6)
    print(f"idle: {(servers_ms(cluster) - cpu) / 60:.1f} % of a core for all members")
    print(f"an idle follower: {statistics.median(own_kib(p.pid) for p in fleet.real):.0f} KiB")
    rates = [write_rate(options, cluster) for _ in range(3)]
    print(f"writes outside all followed paths: {statistics.median(rates):.0f} /s")
    victim = max(cluster.members[1:], key=lambda member: not cluster.leads(member))
    term, began = cluster.term(0), time.monotonic()
    cluster.kill(victim)
    fleet.await_all()
    took = time.monotonic() - began
    print(f"all are back after a member's death: {took:.1f} s, {cluster.term(0) - term} elections")


def run_tokens(options: argparse.Namespace, stack: contextlib.ExitStack, folder: Path) -> None:
    cluster = Closed(f"{options.build}/fs/quorumfs", folder / "parts", 3)
    stack.callback(cluster.remove)
    cluster.start()
    for name in "conf", "outside":
        (cluster.mount(0) / name).mkdir()
    (cluster.mount(0) / "conf/f").write_text("first")
    create = [cluster.program, "token", "create", "all", "--read", "conf", "--mount"]
    (folder / "line").write_bytes(subprocess.check_output([*create, str(cluster.mount(0))]))
    rates = [write_rate(options, cluster) for _ in range(3)]
    print(f"writes without followers: {statistics.median(rates):.0f} /s")
    began, before = time.monotonic(), resident_kib(cluster)
    fleet = Fleet(options, cluster, folder / "line")
    stack.callback(fleet.end)
    fleet.await_all()
    print(f"all connect: {time.monotonic() - began:.1f} s")
    print(f"a connection: {(resident_kib(cluster) - before) / options.n:.0f} KiB of a member")
    measure_fleet(options, cluster, fleet)


def run_etcd(options: argparse.Namespace, stack: contextlib.ExitStack, folder: Path) -> None:
    cluster = Etcd("etcd", folder / "etcd", 3)
    stack.callback(cluster.remove)
    cluster.start()
    load = [f"{options.build}/tests/bench/etcdload", "watch", "-n", str(options.n)]
    got = figures([*load, "-c", str(options.n), "-d", "5", cluster.clients[0]], cluster)
    print(
        f"etcd, without TLS: {got['p50'] / 1e6:.2f} s, and {got['cpu'] / 1e3:.0f} ms for a change"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("-n", type=int, default=10000, help="connections")
    parser.add_argument("--real", type=int, default=100, help="how many of them are real followers")
    parser.add_argument("--build", default=BUILD)
    options = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    for run in run_tokens, run_etcd:
        with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
            run(options, stack, Path(folder))


main()
