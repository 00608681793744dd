#!/usr/bin/python3
"""Gives heavy jobs to one member of quorumfs and one of etcd, by turns. Prints the medians of their
processor time, and of the longest time that the keepalive of another client has waited."""

import argparse
import contextlib
import http.client
import json
import multiprocessing
import queue
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

import grpc  # type: ignore
from etcd3 import etcdrpc as pb  # type: ignore
from etcd3.etcdrpc.kv_pb2 import KeyValue  # type: ignore

sys.dont_write_bytecode = True
from clusters import Cluster, ApiServer, Etcd, Failure, post

PATIENCE_SECONDS = 600
QUIET_SECONDS = 0.3  # a server does what it has put off
BULK = {"key": b"/bulk/", "range_end": b"/bulk0"}


def expect(what: str, seen: object, wanted: object) -> None:
    if seen != wanted:
        raise Failure(f"{what}: expected {wanted!r}, seen {seen!r}")


def keep_alive(address: str, longest: Any) -> None:
    """Runs in a process of its own. `longest` is a shared number of seconds."""
    lease = post(address, "lease/grant", {"TTL": "3600"}, PATIENCE_SECONDS)
    assert lease is not None
    connection = http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)
    while True:
        start = time.monotonic()
        connection.request("POST", "/v3/lease/keepalive", json.dumps({"ID": lease["ID"]}))
        connection.getresponse().read()
        longest.value = max(longest.value, time.monotonic() - start)
        time.sleep(0.02)


class Server:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]
        self.channel = grpc.insecure_channel(cluster.clients[0], options)
        self.kv = pb.KVStub(self.channel)
        self.figures: tuple[float, float] = (0, 0)

    def seconds(self) -> float:
        tasks = Path(f"/proc/{self.cluster.processes[0].pid}/task").iterdir()
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9

    @contextlib.contextmanager
    def measured(self) -> Iterator[None]:
        processes = multiprocessing.get_context("spawn")
        longest: Any = processes.Value("d")
        other = processes.Process(target=keep_alive, args=(self.cluster.clients[0], longest))
        other.start()
        try:
            self.cluster.wait_until("a lease is renewed", lambda: longest.value > 0)
            time.sleep(QUIET_SECONDS)
            longest.value, before = 0, self.seconds()
            yield
            time.sleep(QUIET_SECONDS)
            self.figures = self.seconds() - before, longest.value
        finally:
            other.kill()
            other.join()

    def put(self, key: bytes, value: bytes = b"v") -> int:
        return int(self.kv.Put(pb.PutRequest(key=key, value=value)).header.revision)

    def put_bulk(self, n: int) -> None:
        puts = [{"request_put": {"key": b"/bulk/%d" % i, "value": b"v"}} for i in range(n)]
        for first in range(0, n, 128):
            self.kv.Txn(pb.TxnRequest(success=puts[first : first + 128]))

    def watch(self, creations: list[dict[str, Any]]) -> Any:
        """Returns the stream of responses, after all watchers were created."""
        requests = [pb.WatchRequest(create_request=creation) for creation in creations]
        responses = pb.WatchStub(self.channel).Watch(iter(requests), PATIENCE_SECONDS)
        for _ in requests:
            expect("created", next(responses).created, True)
        return responses


def delete(server: Server) -> None:
    """a delete of 20,000 keys beside 10,000 watchers of other ranges"""
    server.put_bulk(20_000)
    ranges = [{"key": b"/n/%d/" % i, "range_end": b"/n/%d0" % i} for i in range(10_000)]
    responses = server.watch(ranges)
    with server.measured():
        expect("deleted", server.kv.DeleteRange(pb.DeleteRangeRequest(**BULK)).deleted, 20_000)
        server.put(b"/n/77/x")
        expect("the watcher", next(responses).watch_id, 77)


def resume(server: Server) -> None:
    """1,000 watchers resume 20,000 events back"""
    first = server.put(b"/first")
    server.put_bulk(20_000)
    with server.measured():
        keys = [b"/quiet/%d" % i for i in range(1000)]
        responses = server.watch([{"key": key, "start_revision": first} for key in keys])
        server.put(keys[-1])
        expect("the watcher", next(responses).watch_id, 999)


def oldest(server: Server) -> None:
    """1,000 gets of the oldest of 100,000 versions"""
    request = pb.RangeRequest(key=b"/hot", revision=server.put(b"/hot", b"oldest"))
    for _ in range(100):
        put = pb.PutRequest(key=b"/hot", value=b"v")
        for future in [server.kv.Put.future(put) for _ in range(1000)]:
            future.result()
    with server.measured():
        for _ in range(1000):
            expect("the value", server.kv.Range(request).kvs[0].value, b"oldest")


def take_turns(server: Server, n: int) -> None:
    """python3-etcd3 has no messages for locks. Those used here have the same field numbers."""
    as_bytes, with_key = KeyValue.SerializeToString, pb.RangeRequest.FromString
    grant = pb.LeaseStub(server.channel).LeaseGrant
    grants = [grant.future(pb.LeaseGrantRequest(TTL=3600)) for _ in range(n)]
    requests = [KeyValue(key=b"/l", create_revision=future.result().ID) for future in grants]
    lock = server.channel.unary_unary("/v3lockpb.Lock/Lock", as_bytes, with_key)
    unlock = server.channel.unary_unary("/v3lockpb.Lock/Unlock", as_bytes)
    holders: queue.SimpleQueue[Any] = queue.SimpleQueue()
    joined = server.watch([{"key": b"/l/", "range_end": b"/l0"}])
    with server.measured():
        for _ in range(n // 100):
            for _ in range(100):
                lock.future(requests.pop()).add_done_callback(holders.put)
            missing = 100
            while missing:
                missing -= len(next(joined).events)
        joined.cancel()
        for _ in range(n):
            unlock(KeyValue(key=holders.get().result().range_end))


def lock_1000(server: Server) -> None:
    """1,000 callers queue for one lock, and each gets it"""
    take_turns(server, 1000)


def lock_10000(server: Server) -> None:
    """the same with 10,000"""
    take_turns(server, 10_000)


JOBS: dict[str, Callable[[Server], None]] = {
    job.__name__: job for job in (delete, resume, oldest, lock_1000, lock_10000)
}
ONLY_OURS = {"lock_10000"}  # etcd's time for it grows with the square


def run(cluster: Cluster, job: Callable[[Server], None]) -> tuple[float, float]:
    try:
        cluster.start()
        server = Server(cluster)
        with server.channel:
            job(server)
        return server.figures
    finally:
        cluster.remove()


def medians_of(runs: Sequence[tuple[float, float]]) -> tuple[float, float]:
    return statistics.median(run[0] for run in runs), statistics.median(run[1] for run in runs)


def table_row(name: str, options: argparse.Namespace, folder: Path) -> str:
    programs: dict[type[Cluster], str] = {ApiServer: str(options.build / "fs/quorumfs")}
    if name not in ONLY_OURS:
        programs[Etcd] = options.etcd
    runs = [
        [
            run(kind(program, folder / "cluster", 1), JOBS[name])
            for kind, program in programs.items()
        ]
        for _ in range(options.runs)
    ]
    medians = [medians_of(each) for each in zip(*runs)]
    times = [f"{seconds:.2f} s" for seconds, _ in medians]
    times += [f"{medians[0][0] / medians[1][0]:.2f}"] if Etcd in programs else ["", ""]
    waits = " / ".join(f"{wait * 1000:.0f} ms" for _, wait in medians)
    return f"| {' | '.join([name, str(JOBS[name].__doc__), *times, waits])} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    build = Path(__file__).resolve().parents[3] / "build/shipped"
    parser.add_argument("jobs", nargs="*", default=list(JOBS), help="some of: " + " ".join(JOBS))
    parser.add_argument("--etcd", default="etcd", help="the program")
    parser.add_argument("--build", type=Path, default=build, help="a release build")
    parser.add_argument("--dir", type=Path, default="/var/tmp", help="on the disk to be used")
    parser.add_argument("--runs", type=int, default=3, help="of each system in each job")
    options = parser.parse_args()
    for name in set(options.jobs) - set(JOBS):
        parser.error(f"there is no job {name!r}; there are: {' '.join(JOBS)}")
    if options.runs < 1:
        parser.error("--runs must be above 0")
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    print("| job | what | quorumfs | etcd | ratio | longest keepalive, quorumfs / etcd |")
    print("| --- " * 6 + "|", flush=True)
    try:
        with tempfile.TemporaryDirectory("", "quorumfs-", options.dir) as folder:
            for name in options.jobs:
                print(table_row(name, options, Path(folder)), flush=True)
    except (Failure, FileNotFoundError, grpc.RpcError) as error:
        sys.exit(f"heavy.py: {error}")


if __name__ == "__main__":
    main()
