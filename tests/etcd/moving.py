"""moving.py PROGRAM ETCD OURS SEED MOVES: moves there and back again while a client works.

The client takes locks, campaigns and changes users. Moves are killed, and overtaken by compaction.
Each one that is let finish has to succeed. Then the same calls get the same answers on both sides,
and the client may go on with the other side."""

import random
import signal
import subprocess
import sys
from typing import Iterator

from sides import ALL, Message, Requests, Side, encoded, essence, is_sound

QUEUES = ("/l0", "/l1", "/l2")


class Client:
    def __init__(self, side: Side, chance: random.Random) -> None:
        self.side, self.chance, self.requests = side, chance, Requests(chance)
        self.leases: list[int] = []

    def queue_up(self, name: str, lease: int) -> None:
        """Who would have to wait only makes its key, as etcd's libraries do."""
        keys = {"key": encoded(f"{name}/"), "range_end": encoded(f"{name}0")}
        value = encoded(str(self.chance.randrange(3)))
        if self.side.do("kv/range", **keys).get("kvs"):
            self.side.do("kv/put", key=encoded(f"{name}/{lease:x}"), value=value, lease=lease)
        elif self.chance.random() < 0.5:
            self.side.do("lock/lock", name=encoded(name), lease=lease)
        else:
            self.side.do("election/campaign", name=encoded(name), lease=lease, value=value)

    def step(self) -> None:
        what, pick = self.chance.random(), self.chance.choice
        key = encoded(pick(Requests.KEYS[1:]).replace("/l0/", "/other"))
        if what < 0.1 or not self.leases:
            self.leases.append(int(self.side.do("lease/grant", TTL=pick((3000, 4000)))["ID"]))
        elif what < 0.17:
            self.side.do("lease/revoke", ID=self.leases.pop(pick(range(len(self.leases)))))
        elif what < 0.45:
            self.queue_up(pick(QUEUES), pick(self.leases))
        elif what < 0.6:
            self.side.do("lock/unlock", key=encoded(f"{pick(QUEUES)}/{pick(self.leases):x}"))
        elif what < 0.65:
            self.side.do("kv/deleterange", key=key)
        elif what < 0.8:
            self.side.do("kv/put", key=key, value=pick(("", key)), lease=pick([0] + self.leases))
        else:
            self.change_users()

    def change_users(self) -> None:
        path, request = self.requests.of_root()
        if "\0" not in request.get("password", ""):  # only etcd takes that
            self.side.ask(self.side.root, path, request)

    def work(self) -> None:
        for _ in range(self.chance.randrange(60)):
            self.step()

    def compact(self) -> None:
        revision = self.side.do("kv/put", key=encoded("/compacted"))["header"]["revision"]
        self.side.do("kv/compaction", revision=revision)


def questions_of_root(leases: list[int]) -> Iterator[tuple[str, Message]]:
    yield "kv/range", ALL
    for path in ("lease/leases", "auth/user/list", "auth/role/list"):
        yield path, {}
    yield from (("lease/timetolive", {"ID": lease, "keys": True}) for lease in leases)
    yield from (("auth/user/get", {"name": name}) for name in Requests.USERS)
    for name in QUEUES:
        queue = {"key": encoded(f"{name}/"), "range_end": encoded(f"{name}0")}
        yield "kv/range", queue | {"sort_order": "ASCEND", "sort_target": "CREATE"}
        yield "election/leader", {"name": encoded(name)}


def answers(side: Side, leases: list[int], seed: float) -> Iterator[object]:
    """No call changes anything: the deletes lie in the branch that is not taken."""
    requests, root = Requests(random.Random(seed)), side.log_in("root", "top")
    for path, request in questions_of_root(leases):
        yield path, request, essence(side.ask(root, path, request))
    for name in Requests.USERS:
        for password in Requests.PASSWORDS[:3]:
            token = side.log_in(name, password)
            yield name, password, bool(token)
            for where in filter(is_sound, [requests.range() for _ in range(30)] * bool(token)):
                delete = {"failure": [{"request_delete_range": where}]}
                yield name, where, essence(side.ask(token, "kv/range", where))
                yield name, delete, essence(side.ask(token, "kv/txn", delete))


def move(command: list[str], client: Client) -> bool:
    """Whether it was let finish."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as mover:
        try:
            assert mover.stdout
            client.work()
            if client.chance.random() < 0.2:
                return False
            assert "and follows" in mover.stdout.readline()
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
    program, etcd, ours, seed, moves = sys.argv[1:]
    chance, old, new, finished = random.Random(int(seed)), Side(etcd), Side(ours), 0
    client = Client(old, chance)
    old.secure()
    while finished < int(moves):
        client.work()
        command = [program, "migrate", old.url, new.url, "--replace", "--user", "root:top"]
        if not move(command + ["--to-etcd"] * (new.url == etcd), client):
            continue
        finished += 1
        same = (client.leases, chance.random())
        for theirs, mine in zip(answers(old, *same), answers(new, *same)):
            assert theirs == mine, f"from {old.url}: {theirs} became {mine}"
        if chance.random() < 0.6:
            old, new = new, old
            client.side = old


main()
