"""crowds.py CASE: many watchers or callers at once, by JSON. ETCD, MNT and K say where."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import resource
import sys
from collections.abc import Iterator

from keys import ALL, MOUNT, PREFIX, Message, Watch
from keys import as_nobody, b64, call, expect, name_of, put, put_many, revision, send

Event = tuple[int, str, str]
LOCK = {"name": b64(PREFIX + "l")}


def api_seconds() -> float:
    with open(MOUNT + ".pid") as file:
        for task in pathlib.Path(f"/proc/{int(file.read())}/task").iterdir():
            if (task / "comm").read_text() == "qfs-etcd\n":
                return int((task / "schedstat").read_text().split()[0]) / 1e9
    sys.exit("the API server has no thread")


@contextlib.contextmanager
def api_takes_less_than(seconds: float) -> Iterator[None]:
    before = api_seconds()
    yield
    spent = api_seconds() - before
    expect(
        f"{spent:.2f} s of the API server's thread are below {seconds:.2f} s", spent < seconds, True
    )


def creation(first: str, end: str = "", **options: object) -> Message:
    range_end = b64(PREFIX + end) if end else ""
    return {"create_request": {"key": b64(PREFIX + first), "range_end": range_end, **options}}


def watch_all(requests: list[Message]) -> Watch:
    """One stream, in which the watchers have the ids from 1 on."""
    return Watch(*requests, key=b64(PREFIX + "none"), range_end="")


def events_by_id(watch: Watch, n: int) -> dict[int, list[Event]]:
    """Reads n events. Checks that no revision is split over two responses of a watcher."""
    seen: dict[int, list[Event]] = {}
    while n > 0:
        response = watch.next()
        expect("canceled", response.get("canceled"), None)
        events = [
            (int(event["kv"]["mod_revision"]), event.get("type", "PUT"), name_of(event["kv"]))
            for event in response.get("events", [])
        ]
        earlier = seen.setdefault(int(response["watch_id"]), [])
        if earlier and events:
            expect("a later revision", earlier[-1][0] < events[0][0], True)
        earlier += events
        n -= len(events)
    return seen


def many_ranges() -> None:
    put_many(20_000, "bulk/{}")
    watch = watch_all([creation(f"n/{i}/", f"n/{i}0") for i in range(10_000)])
    for _ in range(10_000):
        watch.next()
    with api_takes_less_than(1):
        call("kv/deleterange", ALL)
        put(["n/77/x"])
        expect("who gets the event", watch.next()["watch_id"], "78")


def one_event_each() -> None:
    """A large revision has one event for each of many watchers. Then as many resume before it."""
    first = put(["first"])
    names = put_many(25_000)[::10]
    watch = watch_all([creation(name) for name in names])
    for _ in names:
        watch.next()
    with api_takes_less_than(1):
        rev = revision(call("kv/deleterange", ALL))
        wanted = {i + 1: [(rev, "DELETE", name)] for i, name in enumerate(names)}
        expect("the deletions", events_by_id(watch, len(names)), wanted)
    with api_takes_less_than(1):
        watch = watch_all(
            [creation(name, start_revision=first, filters=["NOPUT"]) for name in names]
        )
        expect("the deletions, from the past", events_by_id(watch, len(names)), wanted)


def resuming() -> None:
    """Watchers of random ranges begin at random revisions, while the writes go on."""
    rng, n_keys = random.Random(sys.argv[2]), int(sys.argv[3])
    names = [f"{i:05}" for i in range(n_keys)]
    log: list[Event] = []

    def write_all() -> None:
        order = rng.sample(names, n_keys)
        while order:
            some = [order.pop() for _ in range(min(rng.choice((1, 60, 128)), len(order)))]
            rev = put(some)
            log.extend((rev, "PUT", name) for name in some)

    def delete_all() -> None:
        rev = revision(call("kv/deleterange", ALL))
        log.extend((rev, "DELETE", name) for name in names)

    write_all()
    watchers = []
    for _ in range(60):
        at = rng.randrange(n_keys)
        end = at + rng.choice((1, 3, 40, n_keys // 4))
        watchers.append((f"{at:05}", f"{end:05}", rng.choice(log)[0]))
    requests = [creation(first, end, start_revision=rev) for first, end, rev in watchers]
    early = watch_all(requests)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deleting = pool.submit(delete_all)
        meanwhile = watch_all(requests)
        deleting.result()
    write_all()
    wanted = {
        i + 1: [event for event in log if first <= event[2] < end and event[0] >= rev]
        for i, (first, end, rev) in enumerate(watchers)
    }
    for watch in early, meanwhile, watch_all(requests):
        seen = events_by_id(watch, sum(map(len, wanted.values())))
        for i, events in wanted.items():
            expect(f"the events of watcher {i}, {watchers[i - 1]}", seen[i], events)


def large_chmod() -> None:
    """It makes no events. Only the watchers whose rights it changes have to list anew."""
    os.mkdir("d", 0o755)
    put_many(10_001, "d/{}")
    first = put(["e"]) + 1
    requests = [creation("d/7"), creation("d/", "d0"), creation("e"), creation("a", "z")]
    with as_nobody():
        watch = watch_all(requests)
    of_root = Watch()
    for _ in requests:
        watch.next()
    os.chmod("d", 0o705)  # nothing changes for this user
    rev = put(["d/7"])
    expect("who gets the event", sorted(events_by_id(watch, 3)), [1, 2, 4])
    expect("root's event", of_root.events(1), [(rev, "PUT", "d/7")])
    for mode, canceled in (0o700, ["1", "2", "4"]), (0o755, ["1"]):
        os.chmod("d", mode)
        rev = revision(call("kv/range", {"key": b64(PREFIX + "e")}))
        if mode == 0o755:
            with as_nobody():
                watch = watch_all([creation("a", "z", start_revision=rev)])
            watch.next()
        told = sorted(
            (r["watch_id"], r.get("compact_revision")) for r in (watch.next() for _ in canceled)
        )
        expect(f"after chmod {mode:o}", told, [(i, str(rev + 1)) for i in canceled])
    rev = put(["e"])
    expect("root goes on", of_root.events(1), [(rev, "PUT", "e")])
    with as_nobody():
        expect(
            "another range",
            Watch(key=b64(PREFIX + "e"), start_revision=first).events(1),
            [(rev, "PUT", "e")],
        )


def many_writes() -> None:
    """Long keys that begin alike are slow to compare. The last put has the key of the first."""
    puts = [{"request_put": {"key": b64(f"{PREFIX}{i % 4095:0200}")}} for i in range(4096)]
    txns = [{"request_txn": {"success": puts[i : i + 64]}} for i in range(0, 4096, 64)]
    with api_takes_less_than(1):
        for _ in range(20):
            error = json.load(send("kv/txn", {"success": txns}))["error"]
            expect("the refusal", error, "etcdserver: duplicate key given in txn request")


def long_paths() -> None:
    """The check of a user's rights makes the path of each key, also of one that is not there."""
    for byte in "~/":
        gets = [{"request_range": {"key": b64(PREFIX + byte * 16_000)}}] * 60
        before = api_seconds()
        for _ in range(20):
            call("kv/txn", {"success": gets})
        with api_takes_less_than(1.5 * (api_seconds() - before) + 0.2), as_nobody():
            for _ in range(20):
                expect("answers", len(call("kv/txn", {"success": gets})["responses"]), len(gets))


def longest_turn(folder: str) -> float:
    """The API server's longest time for another client, while a user's watchers catch up."""
    first = put([f"{folder}/{i}" for i in range(40)])
    requests = [creation(folder + "/", folder + "0", start_revision=first)] * 10
    with as_nobody():
        watch = watch_all(requests)
    other = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
    turns = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        events = pool.submit(events_by_id, watch, 400)
        while not events.done():
            before = api_seconds()
            other.request("GET", "/livez")
            other.getresponse().read()
            turns.append(api_seconds() - before)
        events.result()
    return max(turns)


def escaped_events() -> None:
    """Both folders have a path of the same length, since "~" takes three bytes there."""
    plain, escaped = longest_turn("x" * 15_000), longest_turn("~" * 5000)
    expect(f"a turn of {escaped:.3f} s beside one of {plain:.3f} s", escaped < 2 * plain, True)


def lock_requests(n: int) -> list[Message]:
    """Without a lease of its own a caller gets one of 60 s, which ends on a busy machine."""
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        leases = pool.map(lambda _: call("lease/grant", {"TTL": 3600})["ID"], range(n))
        return [{**LOCK, "lease": lease} for lease in leases]


def queue_up(requests: list[Message]) -> dict[str, http.client.HTTPConnection]:
    """Each caller of the lock has a connection. Returns them by their keys, in their order."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    watch, callers = Watch(filters=["NODELETE"]), {}
    for request in requests:
        caller = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
        caller.request("POST", "/v3/lock/lock", json.dumps(request))
        callers[watch.events(1)[0][2]] = caller
    watch.lines.close()
    return callers


def hand_over(held: str, callers: dict[str, http.client.HTTPConnection]) -> str:
    """Each gets the lock in its turn, and not before. Returns the key of the last."""
    for name, caller in callers.items():
        released = revision(call("lock/unlock", {"key": b64(PREFIX + held)}))
        won = json.load(caller.getresponse())
        expect("the next holder", (name_of(won), revision(won) >= released), (name, True))
        held = name
    return held


def long_queue() -> None:
    """Callers leave from the middle and the end, and others join."""
    held = name_of(call("lock/lock", LOCK))
    callers = queue_up([LOCK] * 200)
    observed = send("election/observe", LOCK)
    expect("observed", name_of(json.loads(observed.readline())["result"]["kv"]), held)
    watch, names = Watch(), list(callers)
    leaving = names[20:50] + names[-5:]
    for name in leaving:
        callers.pop(name).close()
    watch.events(len(leaving))
    held = hand_over(held, {name: callers.pop(name) for name in names[:10]})
    expect("the leader", name_of(call("election/leader", LOCK)["kv"]), held)
    while name_of(json.loads(observed.readline())["result"]["kv"]) != held:
        pass
    hand_over(held, callers | queue_up([LOCK] * 5))


def hidden_in_long_queue() -> None:
    """A user is told no leader while an earlier key is hidden from it."""
    os.mkdir("l", 0o755)
    os.mkdir("l/hidden", 0o755)
    names = put_many(400, "l/hidden/{:03}")
    os.chmod("l/hidden", 0o700)
    put(["l/open"])
    with as_nobody():
        error = json.load(send("election/leader", LOCK))["error"]
    expect("nobody", error, "etcdserver: permission denied")
    os.chmod("l/hidden", 0o755)
    with as_nobody():
        observed = send("election/observe", LOCK)
    expect("observed", name_of(json.loads(observed.readline())["result"]["kv"]), names[0])


def cost_of_free_lock() -> float:
    """The API server's seconds for a caller without a queue, under the present load."""
    requests = [{**r, "name": b64(f"{PREFIX}free{i}")} for i, r in enumerate(lock_requests(1000))]
    before = api_seconds()
    for caller in queue_up(requests).values():
        caller.getresponse().read()
        caller.close()
    return (api_seconds() - before) / len(requests)


def cost_of_queue() -> None:
    requests = lock_requests(6001)
    held = name_of(call("lock/lock", requests.pop()))
    free = cost_of_free_lock()
    with api_takes_less_than(6000 * 1.5 * free):
        before = api_seconds()
        callers = queue_up(requests[:2000])
        first_third = api_seconds() - before
        callers |= queue_up(requests[2000:4000])
        with api_takes_less_than(2.5 * first_third):  # a quadratic cost would make it 5 times
            callers |= queue_up(requests[4000:])
    with api_takes_less_than(3000 * free):
        watch = Watch()
        for name in list(callers)[:2999:-1]:
            callers.pop(name).close()
        expect("what happens then", {kind for _, kind, _ in watch.events(3000)}, {"DELETE"})
        watch.lines.close()
    with api_takes_less_than(3000 * 2 * free):
        hand_over(held, callers)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
