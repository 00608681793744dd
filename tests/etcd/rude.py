"""rude.py CASE HOST:PORT [ARGUMENT...]: a client of the API server that misbehaves in one way.

Each case checks how it is refused, and that a client with good manners is served meanwhile. It
writes HTTP/2's frames itself, since a library would refuse to write most of them.
"""

import collections
import concurrent.futures
import itertools
import json
import os
import random
import resource
import select
import socket
import struct
import sys
import time
from typing import Callable, Iterator

import hpack  # type: ignore

PATIENCE = 100
ALARM = "/etcdserverpb.Maintenance/Alarm"
STATUS = "/etcdserverpb.Maintenance/Status"
AUTH_STATUS = "/etcdserverpb.Auth/AuthStatus"
SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
PUT = "/etcdserverpb.KV/Put"
RANGE = "/etcdserverpb.KV/Range"
TXN = "/etcdserverpb.KV/Txn"
WATCH = "/etcdserverpb.Watch/Watch"
TOO_MANY = "8 etcdserver: too many requests"
TOO_LARGE = "3 etcdserver: request is too large"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, END_HEADERS = 1, 4
MIB = 1 << 20


def expect(what: str, seen: object, wanted: object) -> None:
    if seen != wanted:
        sys.exit(f"{what}: expected {wanted!r}, seen {seen!r}")


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + PATIENCE
    while not condition():
        expect(f"in time: {what}", time.monotonic() < end, True)
        time.sleep(0.02)


def metric(name: str) -> int:
    with open(os.environ["MNT"] + "/.quorum/metrics") as lines:
        return next(int(x.split()[1]) for x in lines if x.startswith(f"quorumfs_etcd_{name} "))


def connect(address: str = sys.argv[2]) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), PATIENCE)


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def message(payload: bytes) -> bytes:
    return struct.pack(">BI", 0, len(payload)) + payload


def delimited(number: int, payload: bytes) -> bytes:
    head, n = bytes([number << 3 | 2]), len(payload)
    while n >= 128:
        head, n = head + bytes([n & 127 | 128]), n >> 7
    return head + bytes([n]) + payload


def rest_of(sock: socket.socket) -> bytes:
    """What comes until the API server closes the connection."""
    said = b""
    try:
        while piece := sock.recv(MIB):
            said += piece
    except ConnectionResetError:
        pass
    return said


class Http2:
    def __init__(self, window: int = 2**31 - 1, address: str = sys.argv[2]) -> None:
        self.sock = connect(address)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.sock.makefile("rb")
        self.decoder = hpack.Decoder()
        self.stream = -1
        self.n_responses = 0
        self.outcomes: dict[int, str] = {}
        self.sock.sendall(
            PREFACE
            + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, window))
            + frame(SETTINGS, 1, 0)
            + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2**30))
        )

    def head(self, path: str, *more: tuple[str, str]) -> bytes:
        fields = [(":method", "POST"), (":path", path), ("content-type", "application/grpc"), *more]
        block = b"".join(
            bytes([0, len(k)]) + k.encode() + bytes([len(v)]) + v.encode() for k, v in fields
        )
        self.stream += 2
        return frame(HEADERS, END_HEADERS, self.stream, block)

    def small(self, path: str, *more: tuple[str, str]) -> bytes:
        return self.head(path, *more) + frame(DATA, END_STREAM, self.stream, message(b""))

    def send(self, path: str, body: bytes, end: bool = True) -> int:
        """Keeps within the windows: the API server opens them before it answers a second ping."""
        self.sock.sendall(self.head(path))
        for at in range(0, len(body), 16384):
            if at and at % (MIB // 4) == 0:
                self.ping()
                self.ping()
            if self.stream not in self.outcomes:
                self.sock.sendall(frame(DATA, 0, self.stream, body[at : at + 16384]))
        if end and self.stream not in self.outcomes:
            self.sock.sendall(frame(DATA, END_STREAM, self.stream))
        return self.stream

    def read(self) -> int:
        head = self.input.read(9)
        expect("bytes of a frame's head", len(head), 9)
        kind, flags, stream = struct.unpack(">BBI", head[3:])
        payload = self.input.read(int.from_bytes(head[:3], "big"))
        if kind == HEADERS:
            fields = dict(self.decoder.decode(payload))
            self.n_responses += ":status" in fields
            if flags & END_STREAM:
                self.outcomes[
                    stream
                ] = f"{fields['grpc-status']} {fields.get('grpc-message', '')}".strip()
        elif kind == RST_STREAM:
            self.outcomes.setdefault(stream, f"reset {payload[3]}")
        return kind

    def ping(self) -> None:
        self.sock.sendall(frame(PING, 0, 0, bytes(8)))
        while self.read() != PING:
            pass

    def outcome(self, stream: int) -> str:
        while stream not in self.outcomes:
            self.read()
        return self.outcomes[stream]

    def call(self, path: str, body: bytes) -> str:
        return self.outcome(self.send(path, body))

    def ask(self, path: str, *more: tuple[str, str]) -> str:
        self.sock.sendall(self.small(path, *more))
        return self.outcome(self.stream)


def request(path: str, body: bytes) -> bytes:
    return b"POST /v3/%s HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (
        path.encode(),
        len(body),
        body,
    )


def post(path: str, body: bytes) -> str:
    sock = connect()
    sock.sendall(request(path, body).replace(b"\r\n", b"\r\nConnection: close\r\n", 1))
    answer = json.loads(rest_of(sock).split(b"\r\n\r\n", 1)[1])
    return f"{answer['code']} {answer['message']}" if "code" in answer else "0"


def others_are_served() -> None:
    expect("another client", Http2().call(ALARM, message(b"")), "0")
    with open(os.environ["MNT"] + "/served", "w") as file:
        file.write("yes")


# ---- The cases ----


def frames() -> None:
    hello = PREFACE + frame(SETTINGS, 0, 0)
    for what, sent, code in [
        ("a frame that is too long", frame(HEADERS, 0, 1, bytes(20000)), 6),
        ("headers that cannot be decoded", frame(HEADERS, END_HEADERS, 1, b"\xff" * 20), 9),
        ("data without a stream", frame(DATA, 0, 0, b"x"), 1),
        ("a window that overflows", frame(WINDOW_UPDATE, 0, 0, b"\x7f\xff\xff\xff"), 3),
    ]:
        sock = connect()
        sock.sendall(hello + sent)
        goaway = rest_of(sock).split(struct.pack(">BBI", GOAWAY, 0, 0))[-1]
        expect(what, goaway[4:8], struct.pack(">I", code))
    for sent in [
        random.Random(1).randbytes(5000),
        b"GET /version HTTP/1.1\r\nX: " + b"x" * 200000,
        b"POST /v3/maintenance/alarm HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
        b"POST /v3/maintenance/alarm HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
    ]:
        sock = connect()
        sock.sendall(sent)
        expect(f"{sent[:50]!r}", b"quorumfs: the request is not valid HTTP" in rest_of(sock), True)
    sock = connect()
    sock.sendall(b"PRI * HTTP/9" + bytes(30))
    rest_of(sock)


def messages() -> None:
    bad = "3 quorumfs: the AlarmRequest is malformed: "
    client = Http2()
    for body, wanted in [
        (message(b"\x0a\x05ab"), bad + "it is not a protobuf message of that type"),
        (message(b"abcdef")[:-1], bad + "it is cut off"),
        (b"", bad + "the call has no message"),
        (
            b"\1\0\0\0\0",
            "12 quorumfs: compressed messages are not supported: turn compression off",
        ),
        (message(b"\x78\0" * 600000), TOO_LARGE),  # each field takes memory
        (message(delimited(15, bytes(MIB))), "0"),
    ]:
        expect(f"{body[:12]!r}", client.call(ALARM, body), wanted)
    expect("4 GiB", client.outcome(client.send(ALARM, b"\0\xff\xff\xff\xff", end=False)), TOO_LARGE)
    for body, wanted in [
        (b"[]", bad + "there is no JSON object at byte 0"),
        (b'{"action":', bad + "it is cut off"),
        (
            b'{"alarm":"FIRE"}',
            bad + '"alarm" is "FIRE", but has to be a name or number of its enum',
        ),
        (b'{"memberID":-1}', bad + '"memberID" is -1, but has to be a whole number of 64 bits'),
        (b'{"a":' * 100000, "3 etcdserver: too many operations in txn request"),
        (b'{"a":[' + b"{}," * 500000 + b"{}]}", TOO_LARGE),
        (b'{"a":"' + b"a" * 20 * MIB + b'"}', TOO_LARGE),
        (b'\xef\xbb\xbf\r\n{"action" : "GET", "memberID": "0", "alarm": null, "a": [1]}\r\n', "0"),
    ]:
        expect(f"{body[:20]!r}", post("maintenance/alarm", body), wanted)


def deep() -> None:
    client = Http2()
    refused = "3 etcdserver: too many operations in txn request"
    for depth, wanted in (16, "0"), (17, refused), (20000, refused):
        txn = b""
        for _ in range(depth - 1):
            txn = delimited(2, delimited(4, txn))
        expect(f"{depth} Txns", client.call(TXN, message(txn)), wanted)
        text = b'{"success":[{"request_txn":' * (depth - 1) + b"{}" + b"}]}" * (depth - 1)
        expect(f"{depth} Txns in JSON", post("kv/txn", text), wanted)


def greedy() -> None:
    """Asks for 60 MB, and reads them later. ARGUMENT: a key with a value of 100 KB."""
    client = Http2()
    get = message(delimited(1, sys.argv[3].encode()))
    client.sock.sendall(
        b"".join(
            client.head(RANGE) + frame(DATA, END_STREAM, client.stream, get) for _ in range(600)
        )
    )
    wait_until("answers wait", lambda: metric("unsent_bytes") > 8 * MIB)
    expect("another client", Http2().call(RANGE, get), "0")
    expect("bounded memory", metric("unsent_bytes") < 32 * MIB, True)
    while len(client.outcomes) < 600:
        client.read()
    expect("nothing is lost", set(client.outcomes.values()), {"0"})


def fair() -> None:
    """A short answer overtakes a long one. ARGUMENT: as for greedy."""
    client = Http2()
    get = message(delimited(1, sys.argv[3].encode()))
    client.sock.sendall(client.head(RANGE) + frame(DATA, END_STREAM, 1, get) + client.small(STATUS))
    client.outcome(1)
    expect("the order", list(client.outcomes), [3, 1])


def pipeline() -> None:
    sock = connect()
    sock.sendall(
        request("none", b"x" * 100)
        + request("maintenance/alarm", b"") * 50
        + b"GET /livez HTTP/1.0\r\n\r\n"
    )
    said = rest_of(sock)
    expect("answers", (said[:12], said.count(b"200 OK"), said[-3:]), (b"HTTP/1.1 501", 51, b"ok\n"))
    sock = connect()  # parsers of HTTP differ in these by default
    sock.sendall(
        b"GET /livez HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nEmpty:\r\n\r\n"
        b"GET /livez HTTP/1.1\nHost: x\n\n"
        b"GET /livez HTTP/1.0\n\n"
    )
    expect("an upgrade, and lines without CR", rest_of(sock).count(b"200 OK"), 3)


def cancel() -> None:
    """As a client that opens and cancels many watches. It must keep its connection."""
    client = Http2()
    reset = struct.pack(">I", 8)
    client.sock.sendall(
        b"".join(
            client.small(ALARM) + frame(RST_STREAM, 0, client.stream, reset) for _ in range(3000)
        )
    )
    expect("afterwards", client.call(ALARM, message(b"")), "0")


def hoard() -> None:
    """Begins large requests, and does not finish them."""
    client = Http2()
    for _ in range(80):
        client.send(ALARM, message(bytes(MIB))[:-1], end=False)
    client.ping()
    expect("refusals", set(client.outcomes.values()), {TOO_MANY})
    expect("at most 64 MiB are taken", 60 * MIB < metric("request_bytes") <= 64 * MIB, True)
    expect("a large request", Http2().call(ALARM, message(delimited(15, bytes(MIB)))), "0")
    others_are_served()


def deaf() -> None:
    """Asks and asks, and opens no window for the answers."""
    client = Http2(window=0)
    client.sock.sendall(b"".join(client.small(SNAPSHOT) for _ in range(10)))
    expect("the fifth snapshot", client.outcome(9), TOO_MANY)
    wait_until("four pieces wait", lambda: metric("unsent_bytes") > 2 * MIB)
    others_are_served()
    expect("no more than these", metric("unsent_bytes") < 3 * MIB, True)
    flood = connect()  # without a name, so it gets a small part of the calls
    flood.sendall(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)))
    try:
        flood.sendall(b"".join(client.small(STATUS) for _ in range(19000)))
        wait_until(
            "some are refused",
            lambda: metric("refused_total") > 0 and metric("calls") in (4, 15000),
        )
    except ConnectionError:
        pass
    others_are_served()


def stall() -> None:
    """For an API server whose patience is short."""
    paused = connect()
    paused.sendall(request("watch", b'{"create_request":{"key":"cA=="}}'))
    paused.recv(1000)
    for value in [b"AAAA" * 300_000] * 10 + [b"TEFTVA=="]:  # more than the sockets hold
        expect("a put", post("kv/put", b'{"key":"cA==","value":"%s"}' % value), "0")
    silent, half_head, half_preface, half_body = connect(), connect(), connect(), connect()
    half_head.sendall(b"POST /v3/maintenance/alarm HTTP/1.1\r\n")
    half_preface.sendall(PREFACE[:10])
    half_body.sendall(request("maintenance/alarm", b"{}")[:-1])
    client = Http2(window=0)
    watch = client.send(WATCH, message(b"\x0a\x03\x0a\x01k"), end=False)
    slow, unread = client.send(ALARM, b"\0\0", end=False), client.send(STATUS, message(b""))
    expect("half a request", client.outcome(slow), "4 quorumfs: the request was not sent in time")
    expect("an answer that is not taken", client.outcome(unread), "reset 2")
    for sock in silent, half_head, half_preface:
        rest_of(sock)
    expect("half a body", b"not sent in time" in rest_of(half_body), True)
    client.ping()  # an idle connection stays
    expect("a watcher that takes nothing", client.outcomes.get(watch), None)
    expect("the last event", any(b"TEFTVA==" in line for line in paused.makefile("rb")), True)


def health_watch() -> None:
    client = Http2()
    stream = client.send("/grpc.health.v1.Health/Watch", message(b""))
    while client.read() != DATA:
        expect("the end of the stream", client.outcomes.get(stream), None)
    client.ping()
    expect("the end of the stream", client.outcomes.get(stream), None)


def late_body() -> None:
    """curl hangs, or shows a reset, if a refusal comes before it has sent its body."""
    client = Http2()
    head = hpack.Encoder().encode([(":method", "POST"), (":path", "/v3/unknown")])
    client.sock.sendall(frame(HEADERS, END_HEADERS, 1, head) + frame(DATA, 0, 1, b"{"))
    client.ping()
    client.ping()
    expect("responses before the end of the body", client.n_responses, 0)
    client.sock.sendall(frame(DATA, END_STREAM, 1, b"}"))
    while client.read() != DATA:
        pass
    client.ping()
    expect("the reset of a whole request", client.outcomes.get(1), None)
    client.sock.sendall(frame(HEADERS, END_HEADERS, 3, head))
    for _ in range(80):
        if 3 not in client.outcomes:
            client.sock.sendall(frame(DATA, 0, 3, bytes(16384)) * 16)
            client.ping()
            client.ping()
    expect("a body without an end", (client.n_responses, client.outcomes.get(3)), (2, "reset 0"))


def nameless_stream() -> None:
    """clientv3 loses the error of a stream that ends before it has sent its first message."""
    client = Http2()
    stream = client.send("/etcdserverpb.Lease/LeaseKeepAlive", b"", end=False)
    expect("another call", client.ask(STATUS), "0")
    expect("the stream without a message", client.outcomes.get(stream), None)
    client.sock.sendall(frame(DATA, 0, stream, message(b"")))
    expect("the stream", client.outcome(stream), "3 etcdserver: user name is empty")


def logins() -> None:
    """As after a restart: many clients log in at once."""
    socks = [connect() for _ in range(400)]
    for sock in socks:
        sock.sendall(request("auth/authenticate", b'{"name":"ann","password":"secret"}'))
    expect("the answers", {sock.recv(1000)[9:12] for sock in socks}, {b"200"})


def crowd() -> None:
    """ARGUMENT: how many connections the API server admits."""

    def ask(sock: socket.socket) -> bytes:
        sock.sendall(request("maintenance/alarm", b""))
        return sock.recv(1000)[9:12]

    def idle(n: int) -> Iterator[socket.socket]:
        for i in range(n):
            yield connect()
            if i % 100 == 99:  # the kernel's queue of connections must not overflow
                expect("a probe", post("maintenance/status", b""), "0")

    limit = int(sys.argv[3])
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    silent = list(idle(limit + 300))
    others_are_served()
    first = select.poll()
    first.register(silent[0], select.POLLIN)
    expect("the oldest silent one is closed", len(first.poll(PATIENCE * 1000)), 1)
    silent.clear()
    wait_until("all have left", lambda: metric("connections") == 0)
    known = []
    for _ in range(limit):
        known.append(connect())
        expect("within the limit", ask(known[-1]), b"200")
    expect("beyond it", Http2().call(ALARM, message(b"")), TOO_MANY)
    expect("the oldest", ask(known[0]), b"200")
    known.pop()
    wait_until("one has left", lambda: metric("connections") < limit)
    others_are_served()


def leaderless() -> None:
    """For a member that has no majority."""
    client = Http2()
    wanted = "14 etcdserver: no leader"
    wait_until("no leader", lambda: client.ask(STATUS, ("hasleader", "true")) == wanted)
    expect("without hasleader", client.ask(STATUS), "0")


def orphaned() -> None:
    """Watches, and kills the majority. ARGUMENTS: its processes."""
    client = Http2()
    create = message(delimited(1, delimited(1, b"key")))
    for wanted in "true", "false":
        client.sock.sendall(
            client.head(WATCH, ("hasleader", wanted)) + frame(DATA, 0, client.stream, create)
        )
        while client.read() != DATA:
            expect("watches that have ended", client.outcomes, {})
    for pid in sys.argv[3:]:
        os.kill(int(pid), 9)
    expect("with hasleader", client.outcome(1), "14 etcdserver: no leader")
    client.ping()
    expect("without it", client.outcomes.get(3), None)


def waiting() -> None:
    """For a member whose reads wait for the others. ARGUMENT: its process, which is ended."""
    client = Http2()
    for timeout, outcome in (
        ("0n", "4 context deadline exceeded"),
        ("300m", "14 etcdserver: request timed out"),  # clients do not send it again
    ):
        expect(
            f"the deadline {timeout}", client.ask(AUTH_STATUS, ("grpc-timeout", timeout)), outcome
        )
    unsent = client.send(ALARM, b"\0", end=False)
    client.outcomes.clear()
    client.sock.sendall(b"".join(client.small(AUTH_STATUS) for _ in range(10100)))
    expect("too many wait", client.outcome(client.stream), TOO_MANY)
    expect("what does not wait", client.ask(STATUS), "0")
    os.kill(int(sys.argv[3]), 15)
    expect("a call that had not begun", client.outcome(unsent), "14 etcdserver: server stopped")
    while len(client.outcomes) < 10102:
        client.read()
    waited = collections.Counter(client.outcomes.values())["14 etcdserver: request timed out"]
    expect("calls that waited, beside the one whose deadline has passed", waited, 9999)


def set_lease() -> None:
    """Gives lease 77 a TTL of 2,000 s as the user ARGUMENT, and prints the outcome."""
    os.seteuid(int(sys.argv[3]))
    client = Http2()
    print(client.outcome(client.send("/quorumfs.Move/SetLease", message(b"\x08\x4d\x10\xd0\x0f"))))


def write_until_stop(number: int) -> None:
    address, client = sys.argv[2 + number % 2], None
    for count in itertools.takewhile(lambda _: not os.path.exists(sys.argv[4]), itertools.count()):
        key = f"/w/{number}.{count}"
        try:
            client = client or Http2(address=address)
            is_done = client.outcome(client.send(PUT, message(delimited(1, key.encode())))) == "0"
        except (OSError, SystemExit):  # the connection has ended
            is_done = False
        os.write(1, f"{'ok' if is_done else 'failed'} {address} {key}\n".encode())
        if not is_done:
            client = None
            time.sleep(0.05)


def writers() -> None:
    """Eight clients print how each put ends. ARGUMENTS: another member, and a file that stops them."""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(write_until_stop, range(8)))


globals()[sys.argv[1]]()
