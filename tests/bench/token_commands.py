#!/usr/bin/python3
"""token_commands.py QUORUMFS: what commands with a token cost.

It publishes over a round trip of 40 ms, and runs get and put by turns with etcdctl's, both with TLS on
loopback. Likewise it times the handover of a lock. Run it by tests/lib/alone.sh, since its ports are fixed.
It needs etcd, etcdctl, openssl and strace."""

import contextlib
import fcntl
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

QUORUMFS = os.path.abspath(sys.argv[1])
LIB = Path(__file__).resolve().parents[1] / "lib"
ETCD = "https://127.0.0.1:7502"
ETCDCTL = f"etcdctl --endpoints {ETCD} --cacert cert --cert cert --key key"


def seconds(command: str) -> float:
    began = time.monotonic()
    subprocess.run(command.split(), check=True, capture_output=True)
    return time.monotonic() - began


def start(stack: contextlib.ExitStack, command: str, probe: str) -> None:
    null = subprocess.DEVNULL
    process = subprocess.Popen(command.split(), stdin=subprocess.PIPE, stdout=null, stderr=null)
    stack.enter_context(process)
    stack.callback(process.terminate)
    deadline = time.monotonic() + 60
    while subprocess.run(probe.split(), capture_output=True).returncode:
        assert time.monotonic() < deadline, f"{command} does not start"


def change(source: Path, files: int) -> None:
    for i in range(files):
        (source / f"file{i}").write_bytes(os.urandom(1000))


def publish(files: int) -> None:
    source = Path(f"src{files}")
    source.mkdir()
    command = f"{QUORUMFS} publish {source} b/{source} --via 127.0.0.1:7501"
    for changed in files, 1:
        times = []
        for _ in range(5):
            change(source, changed)
            times.append(seconds(command))
        change(source, changed)
        before = os.path.getsize("wire")
        trips = int(subprocess.check_output([LIB / "round_trips.py", *command.split()]))
        wire = os.path.getsize("wire") - before
        print(
            f"publish {changed} of {files} files: {trips} round trips, {wire} bytes, "
            f"{statistics.median(times):.2f} s"
        )


def compare(verb: str) -> None:
    pairs = [(seconds(f"{QUORUMFS} {verb}"), seconds(f"{ETCDCTL} {verb}")) for _ in range(101)]
    ours, theirs = (statistics.median(column) * 1000 for column in zip(*pairs))
    print(f"{verb}: {ours:.1f} ms, etcdctl {theirs:.1f} ms, ratio {ours / theirs:.2f}")


def handover_ms(lock: str, clients: int) -> float:
    """From the end of one job to the start of the next, with that many waiting at first."""
    job = "date +%s%N >>times; flock gate true; date +%s%N >>times"
    gaps = []
    for _ in range(21 if clients == 1 else 1):
        Path("times").write_text("")
        with open("gate", "w") as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            command = [*lock.split(), "--", "sh", "-c", job]
            processes = [subprocess.Popen(command) for _ in range(clients + 1)]
            time.sleep(0.5 + clients / 20)  # they queue up
        assert not any([process.wait() for process in processes]), f"{lock} has failed"
        times = [int(line) for line in Path("times").read_text().split()]
        gaps += [start - end for end, start in zip(times[1::2], times[2::2])]
    return statistics.median(gaps) / 1e6


def compare_locks(clients: int) -> None:
    ours, theirs = (handover_ms(f"{program} lock l", clients) for program in (QUORUMFS, ETCDCTL))
    print(f"handover of a lock, {clients} waiting: {ours:.1f} ms, etcdctl {theirs:.1f} ms")


with tempfile.TemporaryDirectory() as scratch, contextlib.ExitStack() as servers:
    os.chdir(scratch)
    seconds(f"{QUORUMFS} init q --closed yes --listen 127.0.0.1:7500")
    start(
        servers,
        f"{QUORUMFS} serve q",
        f"{QUORUMFS} token create b --publish b --lock l -o token --mount q",
    )
    os.environ["QUORUMFS_TOKEN_FILE"] = "token"
    start(
        servers,
        f"{sys.executable} {LIB}/delay.py 20 7501=7500 wire",
        f"{QUORUMFS} ls --via 127.0.0.1:7501",
    )
    seconds(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=b "
        "-addext subjectAltName=IP:127.0.0.1 -keyout key -out cert"
    )
    tls = "--cert-file cert --key-file key --trusted-ca-file cert --client-cert-auth"
    start(
        servers,
        f"etcd --listen-client-urls {ETCD} --advertise-client-urls {ETCD} {tls}",
        f"{ETCDCTL} get k",
    )
    for count in 10, 1000:
        publish(count)
    compare("put b/k v")
    compare("get b/k")
    compare_locks(1)
    compare_locks(200)
