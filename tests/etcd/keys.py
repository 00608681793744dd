"""keys.py CASE: what watchers and long lists promise, by JSON. ETCD, MNT and K say where."""

import base64
import concurrent.futures
import contextlib
import fcntl
import http.client
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

Message = dict[str, Any]
PREFIX = os.environ["K"] + "/"
MOUNT = os.environ["MNT"]


def expect(what: str, seen: object, wanted: object) -> None:
    if seen != wanted:
        sys.exit(f"{what}: expected {wanted!r:.300}, seen {seen!r:.300}")


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def name_of(kv: Message) -> str:
    return base64.b64decode(kv["key"]).decode().removeprefix(PREFIX)


ALL = {"key": b64(PREFIX), "range_end": b64(PREFIX[:-1] + "0")}


def send(path: str, *messages: Message) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
    connection.request("POST", "/v3/" + path, "".join(map(json.dumps, messages)))
    return connection.getresponse()


def call(path: str, message: Message) -> Message:
    answer: Message = json.load(send(path, message))
    expect(f"the error of {path}", answer.get("error"), None)
    return answer


def revision(answer: Message) -> int:
    return int(answer["header"]["revision"])


def put(names: list[str], value: str = "v") -> int:
    steps = [{"request_put": {"key": b64(PREFIX + name), "value": b64(value)}} for name in names]
    return revision(call("kv/txn", {"success": steps}))


def put_many(n: int, form: str = "{:05}") -> list[str]:
    names = [form.format(i) for i in range(n)]
    for first in range(0, n, 128):
        put(names[first : first + 128])
    return names


def control(name: str, line: object) -> None:
    with open(f"{MOUNT}/.quorum/{name}", "w") as file:
        print(line, file=file)


class Watch:
    def __init__(self, *more: Message, **options: object) -> None:
        self.lines = send("watch", {"create_request": {**ALL, **options}}, *more)
        expect("created", self.next().get("created"), True)

    def next(self) -> Message:
        result: Message = json.loads(self.lines.readline())["result"]
        return result

    def events(self, n: int) -> list[tuple[int, str, str]]:
        """Checks that each response has whole revisions, and that its header covers them."""
        seen: list[tuple[int, str, str]] = []
        covered = 0
        while len(seen) < n:
            response = self.next()
            for event in response["events"]:
                rev = int(event["kv"]["mod_revision"])
                expect(f"{rev} is within its response", covered < rev <= revision(response), True)
                seen.append((rev, event.get("type", "PUT"), name_of(event["kv"])))
            covered = revision(response)
        return seen


def slow() -> None:
    """More than the sockets hold, then a revision that is too large to be shared."""
    late, past = Watch(prev_kv=True), revision(call("kv/range", ALL)) + 1
    wanted = [(put(["large"], str(i) * 200_000), "PUT", "large") for i in range(10, 40)]
    names = put_many(1100)
    wanted += [(wanted[-1][0] + 1 + i // 128, "PUT", name) for i, name in enumerate(names)]
    current = Watch()
    deletion = revision(call("kv/deleterange", ALL))
    deleted = [(deletion, "DELETE", name) for name in names + ["large"]]
    deleted.append((put(["last"]), "PUT", "last"))
    expect("a watcher that keeps up", current.events(len(deleted)), deleted)
    for what, watch in ("that reads late", late), ("of the past", Watch(start_revision=past)):
        expect(f"a watcher {what}", watch.events(len(wanted + deleted)), wanted + deleted)


def fragments() -> None:
    put(["a"], "x" * 600_000)
    put(["b"], "x" * 600_000)
    watch = Watch(fragment=True, prev_kv=True)
    call("kv/deleterange", ALL)
    seen = [(r.get("fragment"), len(r["events"])) for r in (watch.next(), watch.next())]
    expect("fragments", seen, [(True, 1), (None, 1)])


def long_responses() -> None:
    """A worker makes a response of over 8M, and one of over 32M is measured first."""
    names, value = [f"{i:02}" for i in range(36)], "x" * 1_000_000
    for name in names:
        put([name], value)
    whole, cut = Watch(prev_kv=True), Watch(prev_kv=True, fragment=True)
    gone = Watch(prev_kv=True)
    rev = revision(call("kv/deleterange", ALL))
    gone.lines.close()
    after = put(["after"])
    for watch, n in (whole, 1), (cut, 36):
        flags = [True] * (n - 1) + [False]
        responses = [watch.next() for _ in flags]
        events = [event for response in responses for event in response["events"]]
        expect("more follows", ["fragment" in r for r in responses], flags)
        expect("the keys", [name_of(event["kv"]) for event in events[:36]], names)
        expect("their values", {e["prev_kv"]["value"] for e in events[:36]} == {b64(value)}, True)
        expect("the revision", int(events[0]["kv"]["mod_revision"]), rev)
        expect("what comes next", watch.events(1), [(after, "PUT", "after")])


def progress_notify() -> None:
    """A quiet watcher that asks for it hears of revisions that have changed other keys."""
    quiet: Message = {"key": b64(PREFIX + "quiet"), "range_end": ""}
    asking = {"create_request": {**quiet, "watch_id": 5, "progress_notify": True}}
    future = {
        "create_request": {**asking["create_request"], "watch_id": 4, "start_revision": 2**40}
    }
    watch = Watch(future, asking, **quiet)
    expect("the watcher that starts in the future", watch.next()["watch_id"], "4")
    expect("the last watcher", watch.next()["watch_id"], "5")
    rev = put(["other"])
    while revision(report := watch.next()) < rev:
        pass
    expect("the revision", revision(report), rev)
    expect("who hears of it", (report["watch_id"], report.get("events")), ("5", None))


def progress() -> None:
    """A lock takes a revision, and changes nothing."""
    first = put(["a"])
    with open(MOUNT + PREFIX + "a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
    watch = Watch({"progress_request": {}}, start_revision=first)
    expect("the event comes first", watch.events(1), [(first, "PUT", "a")])
    report = watch.next()
    expect("progress", (report["watch_id"], revision(report)), ("-1", first + 1))


def progress_behind() -> None:
    """The watcher needs several responses to catch up."""
    wanted = [(put(["a"], "x" * 600_000), "PUT", "a") for _ in range(12)]
    watch = Watch({"progress_request": {}}, start_revision=wanted[0][0])
    expect("the events come first", watch.events(len(wanted)), wanted)
    expect("progress", watch.next()["watch_id"], "-1")


def compacted() -> None:
    first, second = put(["a"]), put(["a"])
    control("compact", second)
    expect("the newest revision", Watch(start_revision=second).events(1), [(second, "PUT", "a")])
    expect("the floor", Watch(start_revision=first).next()["compact_revision"], str(second))
    watch = Watch()
    control("config/etcd-keys", "off")
    expect("with the keys off", "compact_revision" in watch.next(), True)
    expect("the reason", b"keys are off" in send("kv/range", ALL).read(), True)
    with open(f"{MOUNT}/.quorum/health") as health:
        expect("health", "run quorumfs config set etcd-keys on" in health.read(), True)
    os.rename(MOUNT + PREFIX + "a", MOUNT + PREFIX + "b")
    control("config/etcd-keys", "on")
    expect("the keys", [name_of(kv) for kv in call("kv/range", ALL)["kvs"]], ["b"])
    expect("the past", Watch(start_revision=second + 1).next().get("canceled"), True)


def pages() -> None:
    """As Kubernetes lists, while the keys change. 9,000 take a worker several transactions."""
    names = put_many(9000)
    request: Message = {**ALL, "limit": 2000}
    seen: list[str] = []
    while len(seen) < len(names):
        page = call("kv/range", request)
        expect("the count", int(page["count"]), len(names) - len(seen))
        seen += map(name_of, page["kvs"])
        expect("more", page.get("more", False), len(seen) < len(names))
        request.setdefault("revision", revision(page))
        request["key"] = b64(PREFIX + seen[-1] + "\0")
        put([names[-1], seen[-1] + "new"])
    expect("the keys", seen, names)
    newest = call("kv/range", {**ALL, "sort_target": "MOD", "sort_order": "DESCEND", "limit": 2})
    expect("the newest", [name_of(kv) for kv in newest["kvs"]], [names[-1], names[-1] + "new"])


@contextlib.contextmanager
def as_nobody(uid: int = 65534) -> Iterator[None]:
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)


def many(step: Message, field: str, lists: int, each: int = 42) -> list[Message]:
    return [{"request_txn": {field: [step] * each}}] * lists


def refused_outside_the_log(what: str, txn: Message) -> None:
    """Another entry may come meanwhile by chance, but not beside each of three tries."""
    put_first = [{"request_put": {"key": b64(PREFIX + "d/new")}}, *txn["success"]]
    for _ in range(3):
        before = call("maintenance/status", {})["raftIndex"]
        error = json.load(send("kv/txn", {**txn, "success": put_first}))["error"]
        expect(f"the refusal of {what}", error, "etcdserver: request is too large")
        if call("maintenance/status", {})["raftIndex"] == before:
            return
    sys.exit(f"{what}: each refusal has made an entry of the log")


def too_many_rows() -> None:
    """The ranges of `gets` have 1,050,000 keys together."""
    os.mkdir("d")
    os.chmod("d", 0o777)
    put_many(500, "d/{}")
    gets = many({"request_range": ALL}, "success", 50)
    deletes = many({"request_delete_range": ALL}, "success", 50)
    exist = {**ALL, "target": "VERSION", "result": "GREATER"}
    with as_nobody():
        refused_outside_the_log("many keys", {"compare": [exist], "success": gets})
        answer = call("kv/txn", {"compare": [exist], "success": deletes, "failure": gets})
    expect("the other branch and deleted keys do not count", answer["succeeded"], True)
    expect("what is left", os.listdir("d"), [])


def too_many_other_rows() -> None:
    """Each Txn reads fewer than a million keys. It is over a limit by what else it reads."""
    os.mkdir("d")
    os.chmod("d", 0o777)
    put_many(500, "d/" + "deep/" * 200 + "{}/key")
    deep = {"key": b64(PREFIX + "d/deep/"), "range_end": b64(PREFIX + "d/deep0")}
    with as_nobody():
        refused_outside_the_log("deep keys", {"success": [{"request_range": deep}] * 11})

    put_many(500, "d/old/{}")
    old = {"key": b64(PREFIX + "d/old/"), "range_end": b64(PREFIX + "d/old0")}
    old["revision"] = str(revision(call("maintenance/status", {})))
    for _ in range(2):
        put_many(500, "d/old/{}")
    with as_nobody():
        refused_outside_the_log("old keys", {"success": many({"request_range": old}, "success", 3)})

    with open("d/long", "wb") as file:
        file.write(b"v" * 2**20)
    compare = {"key": b64(PREFIX + "d/long"), "target": "VALUE", "result": "GREATER"}
    refused_outside_the_log("a long value", {"success": many(compare, "compare", 4, 65)})
    delete = {"request_delete_range": {"key": compare["key"]}}
    call("kv/txn", {"success": [*many(compare, "compare", 4, 64), delete]})
    expect("256M may be compared", os.path.exists("d/long"), False)


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True, umask=0o22)


def expect_denied(requests: dict[str, tuple[str, Message]]) -> None:
    """All at once, since each may wait for a new key to go. The code and the text are etcd's."""
    with as_nobody(), concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        answers = list(pool.map(lambda request: json.load(send(*request)), requests.values()))
    for what, answer in zip(requests, answers):
        expect(
            what, (answer.get("code"), answer.get("error")), (7, "etcdserver: permission denied")
        )


def listed_by_nobody(**options: object) -> list[str]:
    with as_nobody():
        return [name_of(kv) for kv in call("kv/range", {**ALL, **options})["kvs"]]


def unreadable() -> None:
    put(["a", "b"])
    shell("umask 77; echo secret >z")
    hidden = revision(call("kv/range", ALL))
    write = {"request_put": {"key": b64(PREFIX + "a"), "value": b64("new")}}
    compare = {**ALL, "target": "VERSION", "result": "EQUAL", "version": 1}
    os.chown("a", 65534, 65534)
    os.chown(".", 65534, 65534)
    before = revision(call("kv/range", ALL))
    expect_denied(
        {
            "a range": ("kv/range", ALL),
            "a count": ("kv/range", {**ALL, "count_only": True}),
            "a page": ("kv/range", {**ALL, "limit": 1}),
            "names": ("kv/range", {**ALL, "keys_only": True, "sort_order": "DESCEND"}),
            "a get": ("kv/range", {"key": b64(PREFIX + "z")}),
            "a compare": ("kv/txn", {"compare": [compare]}),
            "a compare of a write": ("kv/txn", {"compare": [compare], "success": [write]}),
            "a range of a write": ("kv/txn", {"success": [write, {"request_range": ALL}]}),
            "old values": ("kv/deleterange", {**ALL, "prev_kv": True}),
        }
    )
    expect("the revision", revision(call("kv/range", ALL)), before)
    expect("the keys before it", listed_by_nobody(range_end=b64(PREFIX + "z")), ["a", "b"])
    os.chmod("z", 0o644)
    expect("all keys", listed_by_nobody(), ["a", "b", "z"])
    expect_denied({"an old revision": ("kv/range", {**ALL, "revision": hidden})})


def unlisted() -> None:
    put(["a"])
    shell("mkdir -m 700 empty hidden; echo v >hidden/f; chown 65534 .")
    expect_denied({"a range": ("kv/range", ALL), "a delete": ("kv/deleterange", ALL)})
    probes = [
        {**ALL, end: b64(f"{PREFIX}hidden/{name}")} for end in ALL for name in ("a", "z", "d/e")
    ]
    expect_denied({f"no hint of a name by {probe}": ("kv/range", probe) for probe in probes})
    shell("test -e a; rm hidden/f; chmod 600 a")
    with as_nobody():
        expect("deleted without being read", call("kv/deleterange", ALL)["deleted"], "1")


def watched_while_hidden() -> None:
    put(["conf"])
    with as_nobody():
        watch = Watch()
    shell("(umask 77; echo secret >new); chmod 644 new")
    shell("mkdir -m 700 dir; echo v >dir/f; chmod 755 dir")
    expect("events", [event[1:] for event in watch.events(2)], [("PUT", "new"), ("PUT", "dir/f")])
    for command in (
        "(umask 77; echo secret >other)",
        "echo more >>other",
        "rm other",
        "(umask 77; echo secret >other); rm other",
        "t=$(mktemp -p .); echo v >$t; mv $t conf",
        "chmod 711 dir",
        "echo v >dir/g",
    ):
        with as_nobody():
            watch = Watch()
        shell(command)
        expect(f"{command} ends the watch", "compact_revision" in watch.next(), True)


def watched_while_installed() -> None:
    """install(1) makes each file with the mode 600, and opens it when it is whole."""
    first = put(["first"])
    with as_nobody():
        watch = Watch()
    shell("for i in $(seq 20); do install -m 644 first f; done; echo v >last")
    with as_nobody():
        late = Watch(start_revision=first + 1)
    wanted = [("PUT", "f"), ("DELETE", "f")] * 19 + [("PUT", "f"), ("PUT", "last")]
    for each in watch, late:
        expect("events", [event[1:] for event in each.events(len(wanted))], wanted)


def saved_by_root() -> None:
    """As Patroni does, a user lists its private keys again and again, and writes."""
    put(["config", "leader"])
    shell("chown -R 65534 .; chmod 600 *")
    shell("umask 77; : >sedAb12Cd; for f in .config.swp config~ '#config#'; do echo v >$f; done")
    expect("beside open editors", listed_by_nobody(), ["config", "leader"])
    first = revision(call("kv/range", ALL))
    shell("sed -i s/v/w/ config")
    for rev in range(first, revision(call("kv/range", ALL)) + 1):
        expect(f"revision {rev} of sed -i", "config" in listed_by_nobody(revision=rev), True)
    write = {"request_put": {"key": b64(PREFIX + "leader")}}
    for steps in [{"request_range": ALL}], [{"request_range": ALL}, write]:
        shell("umask 77; echo new >tmp.1")
        connection = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
        with as_nobody():
            connection.request("POST", "/v3/kv/txn", json.dumps({"success": steps}))
        call("kv/range", ALL)
        os.chown("tmp.1", 65534, 65534)
        os.rename("tmp.1", "config")
        expect("the status during a save", connection.getresponse().status, 200)
    shell("umask 77; echo v >sediments")
    expect_denied({"a key that is named like sed's file": ("kv/range", ALL)})


def closed_since() -> None:
    """Old revisions show no value of a key that its user may not read today."""
    os.chown(".", 65534, 65534)
    first = put(["first"])
    script = "mkdir d; for f in closed gone d/f; do echo pw >$f; done; echo v >open"
    subprocess.run(script, shell=True, check=True, umask=0o22)
    old: Message = {"revision": revision(call("kv/range", ALL))}
    script = "chmod 600 closed gone; chmod 700 d; rm gone; echo >last"
    subprocess.run(script, shell=True, check=True, umask=0o22)
    write = {"request_put": {"key": b64(PREFIX + "mine")}}
    requests: dict[str, tuple[str, Message]] = {}
    for name in "", "closed", "gone", "d/f":
        get = {"key": b64(PREFIX + name), **old} if name else {**ALL, **old}
        requests[f"a get of {name}"] = "kv/range", get
        requests[f"a Txn with {name}"] = "kv/txn", {"success": [{"request_range": get}, write]}
    expect_denied(requests)
    expect("a denied Txn has written", os.path.exists("mine"), False)
    with as_nobody():
        watch = Watch(start_revision=first, prev_kv=True)
    told = watch.lines.read()
    expect("a value is told", b64("pw\n").encode() in told, False)
    expect("the watcher lists anew", b"compact_revision" in told, True)


def unreadable_in_txn() -> None:
    put(["#b#", "b"])
    os.chmod("#b#", 0o600)
    b = {"key": b64(PREFIX + "b")}
    expect_denied(
        {
            f"a read behind a {write}": (
                "kv/txn",
                {"success": [{write: b}, {"request_range": ALL}]},
            )
            for write in ("request_put", "request_delete_range")
        }
    )
    os.chown(".", 65534, 65534)
    steps: list[Message] = [
        {"request_range": ALL},
        {"request_delete_range": {**ALL, "range_end": b64(PREFIX + "z"), "prev_kv": True}},
        {"request_put": {"key": b64(PREFIX + "z")}},
        {"request_range": ALL},
    ]
    with as_nobody():
        before, deletion, _, after = call("kv/txn", {"success": steps})["responses"]
    deletion = deletion["response_delete_range"]
    lists = before["response_range"]["kvs"], deletion["prev_kvs"], after["response_range"]["kvs"]
    expect("the keys", [list(map(name_of, kvs)) for kvs in lists], [["b"], ["b"], ["z"]])
    expect("deleted", (deletion["deleted"], os.listdir(".")), ("2", ["z"]))


def unreadable_with_lease() -> None:
    lease = call("lease/grant", {"TTL": 1000})["ID"]
    call("kv/put", {"key": b64(PREFIX + "lock"), "lease": lease})
    with as_nobody():
        watch = Watch()
    os.chmod("lock", 0o600)
    response = watch.next()
    expect("where to go on", int(response["compact_revision"]), revision(response) + 1)
    expect("the stream ends", b"compacted" in watch.lines.read(), True)
    with as_nobody():
        expect("a range", send("kv/range", ALL).status, 403)


def hidden_keys_of_lease() -> None:
    os.chown(".", 65534, 65534)
    with as_nobody():
        lease = call("lease/grant", {"TTL": 1000})["ID"]
        for name in "ab":
            call("kv/put", {"key": b64(PREFIX + name), "lease": lease})
    os.mkdir("secret", 0o711)
    os.rename("b", "secret/case-17")
    with as_nobody():
        keys = call("lease/timetolive", {"ID": lease, "keys": True})["keys"]
    expect("the keys", keys, [b64(PREFIX + "a")])


def lease_of_another() -> None:
    os.chown(".", 65534, 65534)
    lease_is_private({"ID": call("lease/grant", {"TTL": 1000})["ID"]})
    with as_nobody(65533):
        lease = {"ID": call("lease/grant", {"TTL": 1000})["ID"]}
    lease_is_private(lease)


def lease_is_private(lease: Message) -> None:
    requests: dict[str, Message] = {
        "lease/keepalive": lease,
        "lease/revoke": lease,
        "lease/timetolive": {**lease, "keys": True},
        "kv/put": {"key": b64(PREFIX + "a"), "lease": lease["ID"]},
        "lock/lock": {"name": b64(PREFIX + "l"), "lease": lease["ID"]},
    }
    with as_nobody():
        for path, request in requests.items():
            expect(f"{path} is denied", b"permission denied" in send(path, request).read(), True)
        expect("its TTL", call("lease/timetolive", lease)["grantedTTL"], "1000")
        own = {"ID": call("lease/grant", {"TTL": 1000})["ID"]}
        expect("a renewal of its own", call("lease/keepalive", own)["result"]["TTL"], "1000")
    for each in lease, own:
        call("lease/revoke", each)
        expect("a late renewal", call("lease/keepalive", each)["result"].get("TTL"), None)
        expect("the time that is left", call("lease/timetolive", each)["TTL"], "-1")


def ttl_limits() -> None:
    for asked, granted in (-1, 2), (1, 2), (3, 3), (9 * 10**9, 2**60 // 10**9):
        lease = call("lease/grant", {"TTL": asked})
        send("lease/revoke", {"ID": lease["ID"]}).read()  # it may have expired
        expect(f"a TTL of {asked}", int(lease["TTL"]), granted)
    refusal = json.load(send("lease/grant", {"TTL": 9 * 10**9 + 1}))
    expect("a longer one", refusal.get("error"), "etcdserver: too large lease TTL")


def renewal() -> None:
    kept, later = [{"ID": call("lease/grant", {"TTL": 1000})["ID"]} for _ in range(2)]
    deadline = time.monotonic() + 100

    def left(lease: Message) -> int:
        return int(call("lease/timetolive", lease)["TTL"])

    while left(later) >= left(kept):
        expect("it outlasts the later lease in time", time.monotonic() < deadline, True)
        call("lease/keepalive", kept)
        time.sleep(0.05)


def many_keys_of_lease() -> None:
    """The mount reads the files of a lease in pages of 1,000."""
    lease = call("lease/grant", {"TTL": 1000})["ID"]
    names = [f"{i:04}" for i in range(1001)]
    steps = [{"request_put": {"key": b64(PREFIX + name), "lease": lease}} for name in names]
    for first in range(0, len(steps), 128):
        call("kv/txn", {"success": steps[first : first + 128]})
    directory = f"{MOUNT}/.quorum/leases/" + os.getxattr(names[0], "user.quorum.lease").decode()
    expect("its files", sorted(os.listdir(f"{directory}/keys{PREFIX}")), names)
    os.rmdir(directory)
    expect("keys after the lease", call("kv/range", ALL).get("kvs"), None)


def watch_options() -> None:
    first = put(["a"])
    deletes, puts = Watch(filters=["NOPUT"]), Watch(filters=["NODELETE"])
    future = Watch(start_revision=first + 3)
    events = [
        (put(["a"]), "PUT", "a"),
        (revision(call("kv/deleterange", ALL)), "DELETE", "a"),
        (put(["b"]), "PUT", "b"),
    ]
    expect("without puts", deletes.events(1), [events[1]])
    expect("without deletes", puts.events(2), [events[0], events[2]])
    later = [event for event in events if event[0] >= first + 3]
    expect("from a future revision", future.events(len(later)), later)


def watchers_of_one_range() -> None:
    """Watchers that were created one after the other share a response if they are alike."""
    os.chmod(".", 0o755)
    put(["secret"])
    os.chown("secret", 65533, 0)
    os.chmod("secret", 0o600)
    first = put(["open"]) + 1
    watches = []
    for uid, start in (0, 0), (0, first + 1), (0, 0), (65532, 0), (65533, 0), (65532, 0):
        with as_nobody(uid):
            watches.append((uid, start, Watch(start_revision=start)))
    secret, other = (put(["secret"]), "PUT", "secret"), (put(["open"]), "PUT", "open")
    for uid, start, watch in watches:
        if uid == 65532:
            expect("a watcher that may not read", "compact_revision" in watch.next(), True)
            continue
        wanted = other if start > secret[0] else secret
        expect(f"the first event of user {uid} from {start}", watch.events(1)[0], wanted)


def watch_ids() -> None:
    options: list[Message] = [{"watch_id": 1}, {"watch_id": 1}, {}, {"range_end": b64("/")}]
    watch = Watch(*({"create_request": {**ALL, **option}} for option in options))
    expect("the ids", [watch.next()["watch_id"] for _ in options], ["1", "-1", "2", "-1"])


def elections() -> None:
    name = b64(PREFIX + "e")
    leases = [call("lease/grant", {"TTL": 1000})["ID"] for _ in range(2)]
    first = call("election/campaign", {"name": name, "lease": leases[0], "value": b64("one")})
    observed = send("election/observe", {"name": name})

    def expect_leader(value: str) -> None:
        expect("observed", json.loads(observed.readline())["result"]["kv"]["value"], b64(value))
        expect("the leader", call("election/leader", {"name": name})["kv"]["value"], b64(value))

    expect_leader("one")
    call("election/proclaim", {"leader": first["leader"], "value": b64("two")})
    expect_leader("two")
    call("election/resign", {"leader": first["leader"]})
    call("election/campaign", {"name": name, "lease": leases[1], "value": b64("three")})
    expect_leader("three")
    late = send("election/proclaim", {"leader": first["leader"], "value": b64("late")})
    expect("the former leader", json.load(late)["error"], "election: not leader")


def unlock() -> None:
    held = call("lock/lock", {"name": b64(PREFIX + "l")})
    watch = Watch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(call, "lock/lock", {"name": b64(PREFIX + "l")})
        ((_, _, queued),) = watch.events(1)
        released = revision(call("lock/unlock", {"key": held["key"]}))
        expect("the next holder", name_of(waiter.result()), queued)
        expect("it comes after the first", revision(waiter.result()), released)


def similar_locks() -> None:
    for name in "l.", "l0", "l":
        key = call("lock/lock", {"name": b64(PREFIX + name)})["key"]
        (kv,) = call("kv/range", {"key": key})["kvs"]
        expect("its own lease", call("lease/timetolive", {"ID": kv["lease"]})["grantedTTL"], "60")
    held = call("kv/range", ALL)["kvs"]
    expect("the locks that are held", len(held), 3)
    for kv in held:
        call("lease/revoke", {"ID": kv["lease"]})


def waiters_that_leave() -> None:
    lock = {"name": b64(PREFIX + "l")}
    holder, gone, revoked = [call("lease/grant", {"TTL": 1000})["ID"] for _ in range(3)]
    call("lock/lock", {**lock, "lease": holder})
    watch = Watch()

    def wait_with(lease: str) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
        connection.request("POST", "/v3/lock/lock", json.dumps({**lock, "lease": lease}))
        expect("a waiter's key", watch.events(1)[0][1], "PUT")
        return connection

    wait_with(gone).close()
    expect("after its client has gone", watch.events(1)[0][1], "DELETE")
    waiter = wait_with(revoked)
    for lease in gone, revoked, holder:
        call("lease/revoke", {"ID": lease})
    expect("a waiter without its lease fails", "error" in json.load(waiter.getresponse()), True)


def earlier_term() -> None:
    name = {"name": b64(PREFIX + "e")}
    lease = call("lease/grant", {"TTL": 1000})["ID"]

    def campaign(value: str) -> Message:
        answer = call("election/campaign", {**name, "lease": lease, "value": b64(value)})
        return {"leader": answer["leader"]}

    first = campaign("one")
    call("election/resign", first)
    second = campaign("two")
    expect("the leader campaigns again", campaign("three"), second)
    call("election/resign", first)
    expect("a late value", b"not leader" in send("election/proclaim", first).read(), True)
    expect("the value", call("election/leader", name)["kv"]["value"], b64("three"))
    call("election/proclaim", second)
    call("lease/revoke", {"ID": lease})
    expect("keys after the lease", call("kv/range", ALL).get("kvs"), None)


def cancel() -> None:
    """The first watcher of a stream has the id 0, which JSON leaves out."""
    watch = Watch({"create_request": {**ALL, "watch_id": 5}}, {"cancel_request": {"watch_id": 0}})
    expect("the second watcher", watch.next()["watch_id"], "5")
    response = watch.next()
    expect("canceled", (response["canceled"], response.get("watch_id")), (True, None))
    for name in "ab":
        put([name])
        expect("who gets the event", watch.next()["watch_id"], "5")


def peak_megabytes() -> int:
    with open(MOUNT + ".pid") as file, open(f"/proc/{int(file.read())}/status") as status:
        return next(int(line.split()[1]) >> 10 for line in status if line.startswith("VmHWM"))


def large_answers() -> None:
    put(["a"], "x" * 1_000_000)
    gets = [{"request_range": {"key": b64(PREFIX + "a")}}] * 40
    before = peak_megabytes()
    refusal = json.load(send("kv/txn", {"success": [{"request_txn": {"success": gets}}] * 30}))
    expect("1,200 values", "larger than 1 GiB" in refusal["error"], True)
    grown = peak_megabytes() - before
    expect(f"{grown}M more memory are less than 400M", grown < 400, True)
    answers = call("kv/txn", {"success": gets})["responses"]
    values = [answer["response_range"]["kvs"][0]["value"] for answer in answers]
    expect("40 values are whole", values == [b64("x" * 1_000_000)] * 40, True)


def sorted_by_value() -> None:
    """The values are sorted only once the answer is known to be small enough."""
    names = [f"{i:02}" for i in range(36)]
    for name, first in zip(names, names[::-1]):
        put([name], first + "x" * 1_000_000)
    kvs = call("kv/range", {**ALL, "sort_target": "VALUE"})["kvs"]
    expect("the order", list(map(name_of, kvs)), names[::-1])


def empty_dirs() -> None:
    put_many(1100, "{}/key")
    call("kv/deleterange", ALL)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
