#!/usr/bin/env python3
"""Clients of etcd's API that work on the files of linload, and write its lines for lincheck.

    api_load.py OUT SEED CLIENTS OPS GROUPS PAUSE_MS TREE HOST:PORT...

The arguments are those of `linload run`. The clients have the numbers from 50 on. A write has an
unknown outcome only after "request timed out" or a broken connection. Any other error claims
that nothing happened, and lincheck holds the member to that.

A watcher follows TREE meanwhile, and goes on at the next member when its own one dies. The
status is 1 if an event is missing, repeated or out of order.
"""
import base64
import http.client
import itertools
import json
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Iterator, TextIO

Json = dict[str, Any]

FIRST_CLIENT = 50
KINDS, NAMES, ABSENT, EMPTY = 4, 3, 0, 1  # as in load.c and check.c
UNAVAILABLE = 14
PATIENCE_S = 120
BROKEN = (OSError, http.client.HTTPException)


class NotDone(Exception):
    """The call had no effect."""


class Unknown(Exception):
    """The call may have had its effect, or may have it later."""


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def value_of(kv: Json) -> str:
    return base64.b64decode(kv.get("value", "")).decode()


def all_below(tree: str) -> Json:
    return {"key": encode(f"/{tree}/"), "range_end": encode(f"/{tree}0")}


def attempts(what: str) -> Iterator[None]:
    end = time.monotonic() + PATIENCE_S
    while time.monotonic() < end:
        yield
        time.sleep(0.02)
    raise TimeoutError(f"gave up waiting for {what}")


class ApiServer:
    def __init__(self, address: str) -> None:
        self.address = address
        self.connection = http.client.HTTPConnection(address, timeout=PATIENCE_S)

    def connect(self) -> None:
        for _ in attempts(self.address):
            try:
                return self.connection.connect()
            except ConnectionError:
                pass

    def ask(self, call: str, request: Json) -> Json:
        if not self.connection.sock:
            self.connect()
        try:
            self.connection.request("POST", f"/v3/kv/{call}", json.dumps(request).encode())
            answer: Json = json.loads(self.connection.getresponse().read())
        except BROKEN as error:
            self.connection.close()
            raise Unknown from error
        if "error" not in answer:
            return answer
        if answer["code"] != UNAVAILABLE:
            raise RuntimeError(f"{self.address}: {call} {request}: {answer}")
        raise Unknown if answer["error"] == "etcdserver: request timed out" else NotDone

    def insist(self, call: str, request: Json) -> Json:
        for _ in attempts(f"an answer of {self.address}"):
            try:
                return self.ask(call, request)
            except (NotDone, Unknown):
                pass
        raise AssertionError("attempts() ends with an error")


class Client:
    def __init__(self, me: int, server: ApiServer, tree: str, out: TextIO) -> None:
        self.me, self.server, self.tree, self.out = me, server, tree, out
        self.values = itertools.count(me + 2, 100)  # as client_new_value
        self.group = self.start = 0

    def key(self, name: int) -> str:
        return encode(f"/{self.tree}/g{self.group}.{name}")

    def record(self, line: str, known: bool = True) -> None:
        end = time.monotonic_ns() if known else 0
        print(self.group, self.me, self.start, end, line, file=self.out, flush=True)

    def read(self, name: int) -> Json:
        kvs = self.server.ask("range", {"key": self.key(name)}).get("kvs")
        return kvs[0] if kvs else {}

    def write(self, call: str, request: Json, line_if_unknown: str) -> Json:
        try:
            return self.server.ask(call, request)
        except Unknown:
            self.record(line_if_unknown, known=False)
            raise

    def write_if_unchanged(self, name: int, kv: Json, steps: list[Json], line: str) -> bool:
        same = {"key": self.key(name), "target": "MOD", "mod_revision": kv.get("mod_revision", 0)}
        return "succeeded" in self.write("txn", {"compare": [same], "success": steps}, line)

    def put_step(self, name: int, value: str) -> Json:
        return {"request_put": {"key": self.key(name), "value": encode(value)}}

    def get(self, name: int) -> None:
        kv = self.read(name)
        self.record(f"get {name} {int(value_of(kv) or EMPTY) if kv else ABSENT}")

    def put(self, name: int) -> None:
        value = next(self.values)
        line = f"put {name} {value}"
        self.write("put", {"key": self.key(name), "value": encode(f"{value}\n")}, line)
        self.record(line)

    def create(self, name: int) -> None:
        made = self.write_if_unchanged(name, {}, [self.put_step(name, "")], f"excl {name} -")
        self.record(f"excl {name} {'ok' if made else 'exists'}")

    def unlink(self, name: int) -> None:
        answer = self.write("deleterange", {"key": self.key(name)}, f"unlink {name} -")
        self.record(f"unlink {name} {'ok' if 'deleted' in answer else 'absent'}")

    def read_list(self, name: int) -> None:
        self.record(f"list {','.join(value_of(self.read(name)).split()) or '-'}")

    def append(self, name: int) -> None:
        kv, value = self.read(name), next(self.values)
        steps = [self.put_step(name, f"{value_of(kv)}{value}\n")]
        if self.write_if_unchanged(name, kv, steps, f"append {value}"):
            self.record(f"append {value}")

    def rename(self, name: int) -> None:
        kv, to = self.read(name), (name + 1) % NAMES
        steps = [self.put_step(to, value_of(kv)), {"request_delete_range": {"key": self.key(name)}}]
        if not kv:
            self.record(f"rename {name} {to} absent")
        elif self.write_if_unchanged(name, kv, steps, f"rename {name} {to} -"):
            self.record(f"rename {name} {to} ok")

    def one(self, group: int, dice: random.Random) -> None:
        calls = [
            [self.put, self.get],
            [self.create, self.unlink, self.get],
            [self.append, self.read_list],
            [self.put, self.rename, self.unlink, self.get],
        ][group % KINDS]
        self.group, self.start = group, time.monotonic_ns()
        try:
            dice.choice(calls)(dice.randrange(NAMES) if group % KINDS == 3 else 0)
        except (NotDone, Unknown):
            pass  # write() has recorded what matters


class Watcher:
    """It keeps a copy of the keys. Each event must fit the copy, which must be right in the end."""

    def __init__(self, addresses: list[str], tree: str) -> None:
        self.addresses, self.tree = addresses, tree
        self.end_key = encode(f"/{tree}/end")
        first = ApiServer(addresses[0]).insist("range", all_below(tree))
        self.keys = {kv["key"]: kv for kv in first.get("kvs", [])}
        self.revision = int(first["header"]["revision"])
        self.events = self.streams = 0

    def take(self, result: Json) -> None:
        assert "canceled" not in result, result
        events = result.get("events", [])
        revisions = [int(event["kv"]["mod_revision"]) for event in events]
        assert revisions == sorted(revisions) and all(r > self.revision for r in revisions), result
        for event in events:
            key = event["kv"]["key"]
            was = self.keys.pop(key, None)
            assert event.get("prev_kv") == was, f"{event} does not follow {was}"
            if event.get("type") != "DELETE":
                self.keys[key] = event["kv"]
        self.revision = max([self.revision, *revisions])
        self.events += len(events)

    def follow(self, server: ApiServer) -> None:
        request = {**all_below(self.tree), "start_revision": self.revision + 1, "prev_kv": True}
        server.connection.request("POST", "/v3/watch", json.dumps({"create_request": request}))
        for line in server.connection.getresponse():
            if not line.endswith(b"\n") or "error" in (message := json.loads(line)):
                return
            self.streams += "created" in message["result"]
            self.take(message["result"])
            if self.end_key in self.keys:
                return

    def run(self) -> None:
        for address in itertools.cycle(self.addresses):
            server = ApiServer(address)
            server.connect()
            try:
                self.follow(server)
            except BROKEN:
                pass
            if self.end_key in self.keys:
                break
        last = ApiServer(address).insist(
            "range", {**all_below(self.tree), "revision": self.revision}
        )
        assert self.keys == {kv["key"]: kv for kv in last["kvs"]}, "the events do not add up"


def main() -> None:
    out, tree, addresses = sys.argv[1], sys.argv[7], sys.argv[8:]
    seed, each, ops, groups, pause_ms = map(int, sys.argv[2:7])
    clients = each * len(addresses)

    def work(i: int) -> None:
        me, dice = FIRST_CLIENT + i, random.Random(seed * 1000 + i)
        with open(f"{out}.{me}", "w", encoding="ascii") as lines:
            client = Client(me, ApiServer(addresses[i % len(addresses)]), tree, lines)
            for _ in range(ops * groups // clients):
                client.one(dice.randrange(groups), dice)
                time.sleep(dice.uniform(0, 2 * pause_ms / 1000))

    watcher = Watcher(addresses, tree)
    with ThreadPoolExecutor(clients + 1) as threads:
        watching = threads.submit(watcher.run)
        try:
            list(threads.map(work, range(clients)))
        finally:
            ApiServer(addresses[0]).insist("put", {"key": watcher.end_key})
        watching.result()
    print(f"the watcher got {watcher.events} events in {watcher.streams} streams")


main()
