"""model.py ROUNDS SEED [etcd]: random requests with all options, against a plain model of etcd.

Whole answers and all events are compared. ETCD and K say where. Nobody else may write meanwhile.
With `etcd` the server is a real one, which tests the model. The requests then avoid what the manual
lists under "Small differences". These further differences from etcd 3.5 concern only tests:

- LeaseLeases lists leases in the order of their grants, and those of a mount first.
- The id of a watch that compaction has canceled can be reused at once.
- A Compact of revision 1 or below 0 succeeds as long as nothing has been compacted.
- A compare with an unknown operator is refused, and so is a watch with the id -1.
- A watch from a negative revision is created, and then canceled with compact_revision.
- A watch that starts at the revision of a Compact has prev_kv even in its first events.
- A leader that repeats Campaign with a new value gets that change's revision in the header.
- Of several faults in a request, another one may be reported.
- A user with roles is denied a range whose end does not come after its first key.
- A role's second permission for the same range always replaces the first.
- An error in JSON also has the field "error".
"""

import base64
import itertools
import json
import operator
import random
import sys
from typing import Any, Callable

from keys import ALL, PREFIX, Message, Watch, b64, call, expect, revision, send

State = dict[str, Message]  # by the key in base64; each is a KeyValue

IS_ETCD = sys.argv[3:] == ["etcd"]
KEYS = [b64(PREFIX + name) for name in ("a", "a-b", "a/b", "a/b/c", "a0", "b", "b/", ".c", "c~")]
VALUES = [b64(text) for text in ("", "x", "y", "long" * 1100)]
LEASES, TTL = (7001, 7002), 3600
OF_LEASES = ["grant", "grant", "revoke", "timetolive"]
RESULTS = {"EQUAL": "eq", "NOT_EQUAL": "ne", "LESS": "lt", "GREATER": "gt"}
FIELDS = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision"}
FIELDS |= {"VALUE": "value", "LEASE": "lease", "KEY": "key"}
FAULTS_OF_STEPS = ["future revision", "has been compacted", "key not found", "lease not found"]


class Refused(Exception):
    pass


def as_json(x: Any) -> Any:
    """As the gateway writes a message: numbers are strings, and defaults are left out."""
    if isinstance(x, dict):
        return {name: as_json(value) for name, value in x.items() if value or value == {}}
    if isinstance(x, list):
        return list(map(as_json, x))
    return x if isinstance(x, (bool, str)) else str(x)


def field(message: Message, target: str) -> Any:
    if target in ("KEY", "VALUE"):
        return base64.b64decode(message.get(FIELDS[target], ""))
    return message.get(FIELDS[target], 0)


def covers(request: Message, key: str) -> bool:
    first, end, it = map(base64.b64decode, (request["key"], request.get("range_end", ""), key))
    return first <= it and (end == b"\0" or it < end) if end else it == first


def select(state: State, request: Message) -> list[Message]:
    return [state[key] for key in sorted(state, key=base64.b64decode) if covers(request, key)]


class Differs(Exception):
    """A real etcd may take the request, and quorumfs refuses it."""


def writes_of(steps: list[Message]) -> tuple[set[str], list[Message]]:
    """The keys that a branch may put, and its deletes. Only opposite branches may meet."""
    puts: set[str] = set()
    deletes: list[Message] = []
    for step in steps:
        its_puts = {step["request_put"]["key"]} if "request_put" in step else set()
        its_deletes = [step["request_delete_range"]] if "request_delete_range" in step else []
        for name in ("success", "failure") if "request_txn" in step else ():
            more_puts, more_deletes = writes_of(step["request_txn"][name])
            its_puts, its_deletes = its_puts | more_puts, its_deletes + more_deletes
        if IS_ETCD and "request_txn" in step:
            if any(covers(*pair) for pair in itertools.product(its_deletes, puts)):
                raise Differs
        pairs = [*itertools.product(deletes, its_puts), *itertools.product(its_deletes, puts)]
        if puts & its_puts or any(covers(*pair) for pair in pairs):
            raise Refused("duplicate key")
        puts, deletes = puts | its_puts, deletes + its_deletes
    return puts, deletes


class Model:
    def __init__(self, rev: int) -> None:
        self.rev = self.floor = rev
        self.past: dict[int, State] = {rev: {}}
        self.events: list[Message] = []
        self.state: State = {}
        self.leases = set(LEASES)

    def header(self) -> Message:
        wrote = bool(self.events) and self.events[-1]["kv"]["mod_revision"] > self.rev
        return {"revision": self.rev + wrote}

    def holds(self, compare: Message) -> bool:
        target, test = compare["target"], getattr(operator, RESULTS[compare["result"]])
        kvs = select(self.past[self.rev], compare)
        if not kvs and target == "VALUE":
            return False
        return all(test(field(kv, target), field(compare, target)) for kv in kvs or [{}])

    def range(self, r: Message) -> Message:
        rev = r.get("revision", 0)
        if rev and not self.floor <= rev <= self.rev:
            raise Refused("future revision" if rev > self.rev else "has been compacted")
        kvs = select(self.past[rev] if rev else self.state, r)
        count = len(kvs)
        for name in "mod_revision", "create_revision":
            low, high = r.get("min_" + name, 0), r.get("max_" + name, sys.maxsize)
            kvs = [kv for kv in kvs if low <= kv[name] <= high and not r.get("count_only")]
        target = r.get("sort_target", "KEY")
        kvs.sort(key=lambda kv: field(kv, target), reverse=r.get("sort_order") == "DESCEND")
        shown = kvs[: r.get("limit")]
        if r.get("keys_only"):
            shown = [{**kv, "value": ""} for kv in shown]
        return {"kvs": shown, "more": len(shown) < len(kvs), "count": count}

    def put(self, r: Message) -> Message:
        was = self.state.get(r["key"], {})
        if not was and (r.get("ignore_value") or r.get("ignore_lease")):
            raise Refused("key not found")
        if r.get("lease", 0) not in (0, *self.leases):
            raise Refused("lease not found")
        kv = self.state[r["key"]] = {
            "key": r["key"],
            "value": was["value"] if r.get("ignore_value") else r["value"],
            "lease": was["lease"] if r.get("ignore_lease") else r.get("lease", 0),
            "version": was.get("version", 0) + 1,
            "create_revision": was.get("create_revision", self.rev + 1),
            "mod_revision": self.rev + 1,
        }
        self.events.append({"kv": kv, "prev_kv": was or None})
        return {"prev_kv": r.get("prev_kv") and was or None}

    def delete_range(self, r: Message) -> Message:
        kvs = select(self.state, r)
        for was in kvs:
            kv = {"key": self.state.pop(was["key"])["key"], "mod_revision": self.rev + 1}
            self.events.append({"type": "DELETE", "kv": kv, "prev_kv": was})
        return {"deleted": len(kvs), "prev_kvs": r.get("prev_kv") and kvs}

    def txn(self, r: Message) -> Message:
        succeeded = all(map(self.holds, r["compare"]))
        responses = []
        for step in r["success" if succeeded else "failure"]:
            ((name, request),) = step.items()
            kind = name.removeprefix("request_")
            answer = getattr(self, kind)(request)
            answer["header"] = {} if kind == "txn" else self.header()
            responses.append({"response_" + kind: answer})
        return {"succeeded": succeeded, "responses": responses}

    def keys_of(self, lease: int) -> list[str]:
        return [kv["key"] for kv in select(self.state, ALL) if kv["lease"] == lease]

    def revoke(self, r: Message) -> Message:
        if r["ID"] not in self.leases:
            raise Refused("lease not found")
        self.leases.remove(r["ID"])
        for key in self.keys_of(r["ID"]):
            self.delete_range({"key": key})
        return {}

    def grant(self, r: Message) -> Message:
        if r["ID"] in self.leases:
            raise Refused("lease already exists")
        self.leases.add(r["ID"])
        return r

    def timetolive(self, r: Message) -> Message:
        """Without the time that is left."""
        if r["ID"] not in self.leases:
            return {"ID": r["ID"], "TTL": -1}
        return {"ID": r["ID"], "grantedTTL": TTL, "keys": r.get("keys") and self.keys_of(r["ID"])}

    def compaction(self, r: Message) -> Message:
        if not self.floor < r["revision"] <= self.rev:
            raise Refused("future revision" if r["revision"] > self.rev else "has been compacted")
        self.floor = r["revision"]
        return {}

    def run(self, kind: str, request: Message) -> Message:
        """A request that is refused changes nothing."""
        n_events, self.state = len(self.events), dict(self.past[self.rev])
        try:
            writes_of([{"request_" + kind: request}])
            answer = {**getattr(self, kind)(request), "header": self.header()}
        except Refused:
            del self.events[n_events:]
            raise
        self.rev = answer["header"]["revision"]
        self.past[self.rev] = self.state
        return answer


class Requests:
    """Makes one request. As a rule it puts no key twice, and deletes none that it may put."""

    def __init__(self, rng: random.Random, model: Model) -> None:
        self.rng, self.model = rng, model
        self.to_put = rng.sample(KEYS, 4)
        self.spared = list(self.to_put)
        if rng.random() < 0.2:
            self.to_put, self.spared = rng.choices(KEYS[:4], k=6), []

    def some(self, chance: float, **options: object) -> Message:
        return {name: value for name, value in options.items() if self.rng.random() < chance}

    def rev(self) -> int:
        return max(self.model.floor - 1, self.model.rev + 1 - self.rng.randrange(12), 1)

    def keys(self) -> Message:
        first, end = sorted(self.rng.sample(KEYS, 2), key=base64.b64decode)
        choices: list[Message] = [{"key": first}, {"key": first, "range_end": end}, dict(ALL)]
        return self.rng.choice(choices)

    def range(self) -> Message:
        pick = self.rng.choice
        bounds = [f"{end}_{what}_revision" for end in ("min", "max") for what in ("mod", "create")]
        r = (
            self.keys()
            | self.some(0.15, keys_only=True, count_only=True, serializable=True)
            | self.some(0.15, **{name: self.rev() for name in bounds})
            | self.some(0.3, revision=self.rev(), limit=pick((1, 2, 5)))
            | self.some(0.4, sort_order=pick(("ASCEND", "DESCEND")))
            | self.some(0.4, sort_target=pick(("KEY", "VERSION", "CREATE", "MOD", "VALUE")))
        )
        return {"sort_order": "ASCEND"} | r if "limit" in r and IS_ETCD else r

    def put(self) -> Message:
        r = {"key": self.to_put.pop()} | self.some(0.3, prev_kv=True)
        r |= self.some(0.1, ignore_value=True) or {"value": self.rng.choice(VALUES)}
        lease = self.rng.choice(LEASES * 5 + (7003,))
        return r | (self.some(0.1, ignore_lease=True) or self.some(0.3, lease=lease))

    def delete_range(self) -> Message:
        return self.keys() | self.some(0.5, prev_kv=True)

    def compare(self) -> Message:
        pick = self.rng.choice
        sides = {"VERSION": pick((0, 1, 2)), "CREATE": pick((0, self.rev())), "MOD": self.rev()}
        target, side = pick([*sides.items(), ("VALUE", pick(VALUES)), ("LEASE", pick(LEASES))])
        return self.keys() | {"target": target, "result": pick([*RESULTS]), FIELDS[target]: side}

    def step(self, depth: int) -> Message:
        kind = self.rng.choice(("range", "put", "put", "delete_range", "txn"))
        if kind == "txn" and depth < 2:
            return {"request_txn": self.txn(depth + 1)}
        if kind == "put" and self.to_put:
            return {"request_put": self.put()}
        deletion = self.delete_range()
        if kind == "delete_range" and not any(covers(deletion, key) for key in self.spared):
            return {"request_delete_range": deletion}
        return {"request_range": self.range()}

    def txn(self, depth: int = 0) -> Message:
        def several(make: Callable[[], Message], below: int) -> list[Message]:
            return [make() for _ in range(self.rng.randrange(below))]

        branches = {name: several(lambda: self.step(depth), 5) for name in ("success", "failure")}
        return {"compare": several(self.compare, 3), **branches}

    def compaction(self) -> Message:
        return {"revision": self.rev()} | self.some(0.3, physical=True)

    def revoke(self) -> Message:
        return {"ID": self.rng.choice(LEASES)}

    def grant(self) -> Message:
        return {"ID": self.rng.choice(LEASES), "TTL": TTL}

    def timetolive(self) -> Message:
        return {"ID": self.rng.choice(LEASES)} | self.some(0.7, keys=True)

    def watch(self) -> Message:
        return (
            {"range_end": ""}
            | self.keys()
            | self.some(0.5, prev_kv=True, start_revision=max(self.rev(), self.model.floor + 1))
            | self.some(0.2, fragment=True, watch_id=9)
            | self.some(0.4, filters=[self.rng.choice(("NOPUT", "NODELETE"))])
        )


def difference(path: str, seen: Any, wanted: Any) -> str:
    """Names the first place in which two unequal answers differ."""
    if isinstance(seen, list) and isinstance(wanted, list):
        seen, wanted = dict(enumerate(seen)), dict(enumerate(wanted))
    if not (isinstance(seen, dict) and isinstance(wanted, dict)):
        return f"{path}: expected {wanted!r:.300}, seen {seen!r:.300}"
    name = next(name for name in wanted | seen if seen.get(name) != wanted.get(name))
    return difference(f"{path}.{name}", seen.get(name), wanted.get(name))


def compare_answers(model: Model, kind: str, request: Message) -> None:
    wanted, reasons = None, []
    try:
        wanted = as_json(model.run(kind, request))
    except Differs:
        return
    except Refused as refusal:
        reasons = [str(refusal)]
    seen = json.load(
        send(("lease/" if kind in OF_LEASES else "kv/") + kind.replace("_", ""), request)
    )
    if IS_ETCD and kind in ("put", "txn") and reasons and reasons[0] in FAULTS_OF_STEPS:
        reasons = FAULTS_OF_STEPS  # it looks for them in another order
    if reasons:
        is_told = any(reason in seen.get("message", "") for reason in reasons)
        expect(f"{reasons} for {request}: {seen}", is_told, True)
        return
    seen["header"] = {"revision": seen.get("header", {}).get("revision")}
    if kind == "timetolive" and 0 < int(seen["TTL"]) <= TTL:
        del seen["TTL"]
        seen.get("keys", []).sort(key=base64.b64decode)  # they have no order
    if seen != wanted:
        sys.exit(f"{difference(kind, seen, wanted)}\nthe request: {request}")


def compare_events(model: Model, options: Message, first: int, watch: Watch) -> None:
    wanted = [
        as_json({**event, "prev_kv": options.get("prev_kv") and event["prev_kv"]})
        for event in model.events
        if event["kv"]["mod_revision"] >= first
        and covers(options, event["kv"]["key"])
        and "NO" + event.get("type", "PUT") not in options.get("filters", [])
    ]
    seen: list[Message] = []
    while len(seen) < len(wanted):
        response = watch.next()
        expect("the watcher", int(response.get("watch_id", 0)), options.get("watch_id", 0))
        seen += response["events"]
    expect(f"the events of {options}", seen, wanted)


def end_watches(model: Model, watches: list[tuple[Message, int, Watch]]) -> None:
    """Each watcher gets one more event, so one that has got too many before is found."""
    puts = [{"request_put": {"key": key, "value": ""}} for key in KEYS]
    compare_answers(model, "txn", {"compare": [], "success": puts, "failure": []})
    compare_answers(model, "delete_range", ALL)
    while watches:
        compare_events(model, *watches.pop())


def main(rounds: int, seed: int) -> None:
    rng = random.Random(seed)
    for lease in LEASES:
        call("lease/grant", {"ID": lease, "TTL": TTL})
    call("kv/put", {"key": KEYS[0]})
    rev = revision(call("kv/deleterange", ALL))
    call("kv/compaction", {"revision": rev})
    model = Model(rev)
    watches: list[tuple[Message, int, Watch]] = []
    kinds = ["range"] * 6 + ["put"] * 5 + ["txn"] * 10 + ["delete_range", "compaction", "watch"]
    kinds = kinds * 2 + OF_LEASES
    for _ in range(rounds):
        kind = rng.choice(kinds)
        if IS_ETCD and kind == "compaction":  # etcd may not have read their events yet
            end_watches(model, watches)
        request = getattr(Requests(rng, model), kind)()
        if kind == "watch":
            first = request.get("start_revision", model.rev + 1)
            watches.append((request, first, Watch(**request)))
        else:
            compare_answers(model, kind, request)
        if len(watches) > 30:
            compare_events(model, *watches.pop(rng.randrange(len(watches))))
    end_watches(model, watches)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))
