#!/usr/bin/python3
"""watch_latest.py QUORUMFS: the time from a change to the COMMAND of the last of 1 or 200 watches.

It compares `watch --latest`, which waits 100 ms for the end of a burst, with `etcdctl watch`. The
time includes the command that makes the change. Run it by tests/lib/alone.sh, since its ports are
fixed. It needs etcd and etcdctl."""

import contextlib
import os
import select
import statistics
import subprocess
import sys
import tempfile
import time

QUORUMFS = os.path.abspath(sys.argv[1])
WAYS = {
    "mount": (f"{QUORUMFS} watch --latest m/k", f"{QUORUMFS} put m/k --mount m"),
    "token": (f"{QUORUMFS} watch --latest k --token-file token", f"{QUORUMFS} put m/k --mount m"),
    "etcdctl": ("etcdctl watch k", "etcdctl put k"),
}


def spawn(stack: contextlib.ExitStack, command: str, output: int = subprocess.DEVNULL) -> None:
    process = subprocess.Popen(command.split(), stdout=output, stderr=subprocess.DEVNULL)
    stack.enter_context(process)
    stack.callback(process.terminate)


def succeed(command: str) -> None:
    deadline = time.monotonic() + 60
    while subprocess.run(command.split(), capture_output=True).returncode:
        assert time.monotonic() < deadline, f"{command} fails"


def count_runs(pipe: int, most: int, patience_s: float) -> int:
    runs = 0
    while runs < most and select.select([pipe], [], [], patience_s)[0]:
        runs += os.read(pipe, 1 << 16).count(b"@")
    return runs


def median_ms(watch: str, put: str, clients: int) -> float:
    pipe, output = os.pipe()
    times: list[float] = []
    with contextlib.ExitStack() as stack:
        for _ in range(clients):
            spawn(stack, f"{watch} -- echo @", output)
        while len(times) < 7:
            count_runs(pipe, sys.maxsize, 1)
            began = time.monotonic()
            succeed(f"{put} {began}")
            if count_runs(pipe, clients, 5) == clients:  # else some are still starting
                times.append(time.monotonic() - began)
    return statistics.median(times) * 1000


with tempfile.TemporaryDirectory() as scratch, contextlib.ExitStack() as servers:
    os.chdir(scratch)
    os.mkdir("m")
    succeed(f"{QUORUMFS} init q --closed yes --listen 127.0.0.1:7500")
    spawn(servers, f"{QUORUMFS} mount -f q m")
    succeed(f"{QUORUMFS} token create k --read k -o token --mount m")
    spawn(servers, "etcd")
    succeed("etcdctl get k")
    for count in 1, 200:
        figures = (f"{way} {median_ms(*commands, count):.0f} ms" for way, commands in WAYS.items())
        print(f"from a change to COMMAND, {count} clients:", ", ".join(figures), flush=True)
