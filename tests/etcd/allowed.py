"""allowed.py ETCD OURS SEED CALLS: what quorumfs allows, a real etcd allows too.

Each random call goes to quorumfs first. If it succeeds there, it must succeed on etcd, with the
same answer. Otherwise etcd does not get it, so both keep the same state. Tokens are used long after
their user has changed, and after authentication was disabled."""

import collections
import random
import sys

from sides import Message, Requests, Side, encoded, essence, is_sound


class Pair:
    def __init__(self, etcd: Side, ours: Side, chance: random.Random) -> None:
        self.etcd, self.ours, self.chance = etcd, ours, chance
        self.requests = Requests(chance)
        self.tokens = [("", ""), ("a.1", "a.1")]  # of etcd, and ours
        self.counts: collections.Counter[str] = collections.Counter()

    def call(self, tokens: tuple[str, str], path: str, request: Message) -> tuple[Message, Message]:
        ours = self.ours.ask(tokens[1], path, request)
        self.counts[f"{path} {'refused' if 'error' in ours else 'allowed'}"] += 1
        if "error" in ours:
            if path == "kv/range" and is_sound(request):
                self.counts["stricter"] += "error" not in self.etcd.ask(tokens[0], path, request)
            return ours, ours
        theirs = self.etcd.ask(tokens[0], path, request)
        if path == "auth/role/get" and "error" not in theirs:  # etcd may list a range twice
            return theirs, ours
        assert essence(ours) == essence(theirs), f"{path} {request}: we say {ours}, etcd {theirs}"
        return theirs, ours

    def step(self, depth: int = 0) -> Message:
        pick, where = self.chance.choice, self.requests.range()
        old = {"prev_kv": self.chance.random() < 0.3}
        steps = [
            {"request_range": where},
            {"request_put": {"key": where["key"], "lease": pick((0, 0, 1, 2))} | old},
            {"request_delete_range": where | old},
        ]
        return pick(steps + [{"request_txn": self.txn(depth + 1)}] if depth < 2 else steps)

    def txn(self, depth: int) -> Message:
        compare = [self.requests.range() | {"target": "LEASE", "result": "EQUAL", "lease": 0}]
        return {
            "compare": compare[: self.chance.randrange(2)],
            self.chance.choice(("success", "failure")): [self.step(depth)],
        }

    def of_user(self) -> tuple[str, Message]:
        pick, where = self.chance.choice, self.requests.range()
        lease, name = pick((1, 2)), encoded(pick(("/a", "/l0")))
        calls: list[tuple[str, Message]] = [
            ("kv/range", where),
            ("kv/put", {"key": where["key"], "value": name, "lease": pick((0, lease))}),
            ("kv/deleterange", where | {"prev_kv": pick((True, False))}),
            ("kv/txn", self.txn(0)),
            ("watch", {"create_request": where}),
            ("lease/grant", {"ID": lease, "TTL": 3000}),
            (pick(("lease/revoke", "lease/keepalive")), {"ID": lease}),
            ("lease/timetolive", {"ID": lease, "keys": True}),
            ("election/leader", {"name": name}),
            ("lock/unlock", {"key": where["key"]}),
            (pick(("auth/user/list", "auth/role/list", "auth/disable", "lease/leases")), {}),
            ("auth/user/get", {"name": pick(Requests.USERS)}),
            ("auth/role/get", {"role": pick(Requests.ROLES)}),
            self.requests.of_root(),
        ]
        return pick(calls)

    def log_in(self) -> None:
        pick = self.chance.choice
        login = {"name": pick(Requests.USERS), "password": pick(Requests.PASSWORDS)}
        theirs, ours = self.call(("", ""), "auth/authenticate", login)
        if "token" in ours:
            self.tokens.append((theirs["token"], ours["token"]))

    def switch_off_and_on(self) -> None:
        for side in (self.etcd, self.ours):
            side.do("auth/disable")
            side.ask("", "auth/enable", {})
        self.tokens.append((self.etcd.root, self.ours.root))
        for side in (self.etcd, self.ours):
            side.root = side.log_in("root", "top")

    def round(self) -> None:
        what = self.chance.random()
        if what < 0.002:
            self.switch_off_and_on()
        elif what < 0.2:
            self.call((self.etcd.root, self.ours.root), *self.requests.of_root())
        elif what < 0.35:
            self.log_in()
        else:
            tokens = self.tokens[-3:] if what < 0.9 else self.tokens
            self.call(self.chance.choice(tokens), *self.of_user())


def main() -> None:
    etcd, ours, seed, calls = sys.argv[1:]
    pair = Pair(Side(etcd), Side(ours), random.Random(int(seed)))
    pair.etcd.secure()
    pair.ours.secure()
    for _ in range(int(calls)):
        pair.round()
    for path in ("kv/range", "kv/put", "kv/txn", "watch", "auth/authenticate"):
        assert pair.counts[f"{path} allowed"] and pair.counts[f"{path} refused"], pair.counts
    # etcd may keep the old type of a permission that is granted again.
    assert pair.counts["stricter"] * 10 < pair.counts["kv/range refused"], pair.counts


main()
