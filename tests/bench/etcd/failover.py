#!/usr/bin/python3
"""Measures the time from a leader's death to the next write, on slow disks, beside etcd.

Run it as root, in namespaces of its own: tests/lib/alone.sh tests/bench/etcd/failover.py"""

import argparse
import math
import statistics
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
from clusters import ApiServer, Cluster, Etcd, post
from zones import Disk, run

LIMIT_SECONDS = 40
PUT = {"key": "eA==", "value": "eA=="}


def seconds_until_write(address: str, pause: float) -> float:
    """A put that went to the dead leader may wait for its timeout, so the tries overlap."""
    written = threading.Event()
    begun = time.monotonic()

    def put() -> None:
        if post(address, "kv/put", PUT, LIMIT_SECONDS):
            written.set()

    while time.monotonic() - begun < LIMIT_SECONDS:
        threading.Thread(target=put, daemon=True).start()
        if written.wait(pause):
            return time.monotonic() - begun
    return math.inf


def set_flush(cluster: Cluster, flush_ms: int) -> None:
    for home in cluster.homes:
        run("ln", "-sfn", flush_ms, home.with_suffix(".state"))


def fail_over(cluster: Cluster, flush_ms: int) -> float:
    cluster.start()
    leader, follower = cluster.leader_and_follower()
    address = cluster.clients[follower]
    set_flush(cluster, flush_ms)
    try:
        cluster.wait_until("a put succeeds", lambda: bool(post(address, "kv/put", PUT, 10)))
        cluster.kill(leader)
        return seconds_until_write(address, max(0.02, flush_ms / 4000))
    finally:
        set_flush(cluster, 0)


def measure(cluster: Cluster, options: argparse.Namespace) -> None:
    cluster.homes = [cluster.folder / f"disk{member}" for member in cluster.members]
    try:
        for home in cluster.homes:
            Disk(cluster.cleanup, options.build, home)
        for flush_ms in options.flush:
            times = sorted(fail_over(cluster, flush_ms) for _ in range(options.runs))
            each = " ".join(f"{seconds:.2f}" for seconds in times)
            median = statistics.median(times)
            print(f"{cluster.program}, {flush_ms} ms: {median:.2f} s ({each})", flush=True)
    finally:
        cluster.remove()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=Path(__file__).parents[3] / "build/shipped")
    parser.add_argument("--etcd", default="etcd", help="the program; empty for none")
    parser.add_argument("--other", help="another release of quorumfs")
    parser.add_argument("--flush", type=int, nargs="+", default=[5, 500, 1000], metavar="MS")
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    ours = str(options.build / "fs/quorumfs")
    for kind, program in (ApiServer, ours), (Etcd, options.etcd), (ApiServer, options.other):
        if program:
            with tempfile.TemporaryDirectory() as folder:
                measure(kind(program, Path(folder) / "cluster", 3), options)


if __name__ == "__main__":
    main()
