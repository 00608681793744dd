"""share.py HOST:PORT TREE: heavy Txns of one client hold a put up for two of them at most, and those
whose client has gone do not run. It counts revisions, so the machine's speed does not matter."""

import os
import sys
from collections.abc import Iterator
from typing import Any

import grpc  # type: ignore
from etcd3 import etcdrpc  # type: ignore

KEYS, AT_ONCE = 1000, 40
kv = etcdrpc.KVStub(grpc.insecure_channel(sys.argv[1]))
tree = sys.argv[2]


def put(key: str) -> Any:
    return etcdrpc.RequestOp(request_put=etcdrpc.PutRequest(key=key.encode(), value=b"v"))


def heavy_txns(prefix: str) -> Iterator[Any]:
    """Each compares all keys 128 times, and then takes one revision."""
    compare = etcdrpc.Compare(
        key=b"/many/", range_end=b"/many0", target="VERSION", result="GREATER", version=0
    )
    for i in range(AT_ONCE):
        txn = etcdrpc.TxnRequest(compare=[compare] * 128, success=[put(f"{prefix}{i}")])
        yield kv.Txn.future(txn)


def revision() -> int:
    with open(f"{tree}/.quorum/revision") as f:
        return int(f.read())


def waits_of_a_put(fd: int) -> int:
    before = revision()
    os.pwrite(fd, b"x", 0)
    os.fsync(fd)
    return int(os.getxattr(f"{tree}/light", "user.quorum.mod_revision")) - before - 1


def main() -> None:
    for first in range(0, KEYS, 100):
        kv.Txn(etcdrpc.TxnRequest(success=[put(f"/many/{first + i}") for i in range(100)]))
    fd = os.open(f"{tree}/light", os.O_CREAT | os.O_WRONLY)
    waits_of_a_put(fd)
    calls = list(heavy_txns("/heavy/"))
    calls[0].result()
    waits = sorted(waits_of_a_put(fd) for _ in range(3))
    assert waits[1] <= 2, f"puts have waited for {waits} of the heavy Txns"
    for call in calls:
        call.cancel()
    next(heavy_txns("/last/")).result()
    ran = len(os.listdir(f"{tree}/heavy"))
    assert ran < AT_ONCE, "all Txns have run, although their client has gone"


main()
