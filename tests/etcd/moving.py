"""moving.py PROGRAM OLD NEW SEED MOVES: moves an etcd again and again while a client changes it.

Moves are killed, and overtaken by compaction. Each one that is let finish has to succeed. Then
both sides have the same keys, values and leases, and the same order in each queue of a lock."""

import base64
import json
import random
import signal
import subprocess
import sys
import urllib.request
from typing import Any

ALL = {"key": "AA==", "range_end": "AA=="}
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(side: str, path: str, **fields: Any) -> dict[str, Any]:
    with DIRECT.open(f"{side}/v3/{path}", json.dumps(fields).encode(), timeout=60) as answer:
        return dict(json.load(answer))


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Client:
    def __init__(self, side: str, chance: random.Random) -> None:
        self.side, self.chance = side, chance
        self.leases: list[str] = []

    def step(self) -> None:
        what, pick = self.chance.random(), self.chance.randrange
        key = encoded(f"/lock{pick(3)}/{pick(12)}")
        if what < 0.1 or not self.leases:
            self.leases.append(call(self.side, "lease/grant", TTL=3000)["ID"])
        elif what < 0.17:
            call(self.side, "lease/revoke", ID=self.leases.pop(pick(len(self.leases))))
        elif what < 0.4:
            call(self.side, "kv/deleterange", key=key)
        else:
            lease = self.chance.choice(self.leases) if pick(4) else 0
            call(self.side, "kv/put", key=key, value=encoded(str(pick(2))), lease=lease)

    def work(self) -> None:
        for _ in range(self.chance.randrange(60)):
            self.step()

    def compact(self) -> None:
        revision = call(self.side, "kv/put", key=encoded("/compacted"))["header"]["revision"]
        call(self.side, "kv/compaction", revision=revision)


def state(side: str) -> dict[str, object]:
    keys = call(side, "kv/range", **ALL).get("kvs", [])
    leased = sorted((kv for kv in keys if "lease" in kv), key=lambda kv: int(kv["create_revision"]))
    return {
        "keys": [(kv["key"], kv.get("value"), kv.get("lease")) for kv in keys],
        "order": [kv["key"] for kv in leased],
        "leases": sorted(one["ID"] for one in call(side, "lease/leases").get("leases", [])),
    }


def move(program: str, client: Client, new: str) -> bool:
    """Whether it was let finish."""
    command = [program, "migrate", client.side, new, "--replace"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as mover:
        try:
            assert mover.stdout
            client.work()
            if client.chance.random() < 0.2:
                return False
            assert "follows the old etcd" in mover.stdout.readline()
            for _ in range(client.chance.randrange(4)):
                client.work()
                mover.send_signal(signal.SIGSTOP)
                client.work()
                client.compact()
                mover.send_signal(signal.SIGCONT)
            client.work()
            if client.chance.random() < 0.2:
                return False
            mover.terminate()
            assert mover.wait(120) == 0
            return True
        finally:
            mover.kill()


def main() -> None:
    program, old, new, seed, moves = sys.argv[1:]
    client, finished = Client(old, random.Random(int(seed))), 0
    while finished < int(moves):
        client.work()
        if move(program, client, new):
            finished += 1
            assert state(old) == state(new), f"{state(old)} became {state(new)}"


main()
