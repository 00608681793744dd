"""token_requests.py CASE MOUNT DIRECTORY: the cases of requests.bats."""

import contextlib
import errno
import os
import select
import socket
import subprocess
import sys
import threading
from pathlib import Path

import wire

MOUNT, NAME = Path(sys.argv[2]), sys.argv[3]
TOP, HERE = f"{NAME}/nginx".encode(), MOUNT / NAME / "nginx"
PROGRAM = os.environ["QUORUMFS"]


def quorumfs(*words: str) -> str:
    return subprocess.check_output([PROGRAM, *words, "--mount", str(MOUNT)], text=True)


def token(right: str = "--publish", suffix: str = "") -> wire.Line:
    return wire.Line(quorumfs("token", "create", NAME + suffix, right, TOP.decode()))


def lease_above() -> None:
    line = quorumfs("token", "create", NAME, "--publish", f"{NAME}/db/password/below")
    client = wire.connect(wire.Line(line))
    above = wire.entry(f"{NAME}/db/password".encode(), b"", 0o40755)
    error = client.request(wire.change_text(client.head(), [above, (9, 1), (10, 60000)]))[0]
    assert error == errno.EACCES, error


def mixed_rights() -> None:
    secret = MOUNT / NAME / "db/password"
    paths = ["--history", TOP.decode(), "--read", f"{NAME}/db"]
    client = wire.connect(wire.Line(quorumfs("token", "create", NAME, *paths)))
    before, above = client.head(), NAME.encode()
    for file in secret, HERE / "conf":
        file.write_text("new")
    assert b"db/password" in client.request(wire.list_text(above))[1]
    log = wire.call_text(wire.LOG, [(1, above), (2, before), (3, client.head())])
    for asked in wire.list_text(above, before), log:
        answer = client.request(asked)[1]
        assert b"nginx/conf" in answer and b"password" not in answer, answer


def rights() -> None:
    os.setxattr(HERE / "conf", "user.note", b"private")
    paths = ["--read", TOP.decode(), "--announce", TOP.decode()]
    line, file = quorumfs("token", "create", NAME, *paths), MOUNT / ".quorum-parts" / NAME
    subprocess.run(["sed", "-i", "/^#!/d", file], check=True)  # as 0.5.0 writes it
    old = wire.connect(wire.Line(line))
    historian = wire.connect(token("--history", "h"))
    publisher = wire.connect(token("--publish", "p"))
    head = publisher.head()
    history = [b"read %s\n" % name for name in (b"revision", b"status", b"followers", b"parts")]
    history += [
        wire.list_text(TOP, head),
        wire.list_text(TOP, 0, 1),
        wire.call_text(wire.AT, b"head"),
    ]
    history += [wire.call_text(wire.LOG, [(1, TOP), (2, head), (3, head)])]
    publish = [wire.list_text(TOP, 0, 2), wire.change_text(head, [wire.entry(TOP + b"/new")])]
    names = [bytes(name.relative_to(MOUNT / ".quorum")) for name in (MOUNT / ".quorum").iterdir()]
    others = [b"%s %s\n" % (verb, name) for verb in (b"read", b"write") for name in names]
    nothing: list[bytes] = []
    for client, allowed in (old, nothing), (historian, history), (publisher, history + publish):
        for asked in history + publish + others:
            assert client.request(asked)[0] == (0 if asked in allowed else errno.EACCES), asked
    # Revisions that were published with --now: only newer tokens may ask, and for no other one.
    assert old.request(wire.call_text(5, [(1, TOP), (2, head), (3, head)]))[0] == errno.EACCES
    for client in old, wire.connect(token("--read", "r")):
        assert client.request(wire.list_text(TOP, head, 3))[0] == errno.EACCES
    # The present state has only the fields that a follower is sent.
    entries = wire.texts(wire.unpack(old.request(wire.list_text(TOP))[1]), 1)
    assert max(number for e in entries for number, _ in wire.unpack(e)) == 7
    assert len(publisher.request(b"read status\n")[1].splitlines()) == 6


def entries() -> None:
    client = wire.connect(token())
    (HERE / "out").symlink_to("../db")
    cases = [
        (wire.entry(TOP + b"/f", b"x", 0o104755), errno.EPERM),
        (wire.entry(TOP + b"/f", b"x", 0o102755), errno.EPERM),
        (wire.entry(TOP + b"/f", b"", 0o020666), errno.EINVAL),
        (wire.entry(TOP + b"/f", b"conf", 0), errno.EINVAL),
        (wire.entry(TOP + b"/out/password"), errno.ENOTDIR),
        (wire.entry(NAME.encode(), b"", 0o40777), 0),
        (wire.entry(NAME.encode()), errno.EACCES),
    ]
    for target in b"..", b"../db", b"/etc", b"out/..", b"../../../" + TOP, b"./../db":
        cases += [(wire.entry(TOP + b"/l", target, 0o120777), errno.EPERM)]
    for target in b"conf", b"./conf", b"../nginx/conf":
        cases += [(wire.entry(TOP + b"/l", target, 0o120777), 0)]
    for field, expected in cases:
        assert client.request(wire.change_text(client.head(), [field]))[0] == expected, field
    assert (MOUNT / NAME).stat().st_mode == 0o40755


def repetition() -> None:
    client = wire.connect(token())
    for field, undo in (
        (wire.entry(TOP + b"/new"), "rm new"),
        (wire.entry(TOP + b"/d/new"), "rm -r d"),
        (wire.entry(TOP + b"/conf"), "echo 1 >conf"),
        ((6, TOP + b"/conf"), "echo 1 >conf"),
    ):
        text = wire.change_text(client.head(), [field])
        assert client.request(text)[0] == 0
        subprocess.run(undo, shell=True, cwd=HERE, check=True)
        assert client.request(text)[0] == errno.ECANCELED, field


def revocation() -> None:
    client = wire.connect(token())
    text = wire.change_text(client.head(), [wire.entry(TOP + b"/late", bytes(100000))])
    assert client.call(wire.REQUEST, [(1, len(text))])[0] == wire.DONE
    client.upload(text[:-1])
    (MOUNT / ".quorum-parts" / NAME).unlink()
    with contextlib.suppress(OSError):
        client.upload(text[-1:])
    assert client.reply()[0] != 0 and not (HERE / "late").exists()


def limits() -> None:
    line = token()
    assert wire.connect(line).call(wire.REQUEST, [(1, 81 << 20)])[0] == wire.REFUSAL
    assert wire.connect(line).call(wire.REQUEST, [(1, 1), (2, b"too long")])[0] == 0
    client = wire.connect(line)
    many: wire.Fields = [(6, TOP + b"/x")]
    assert b"16384 changes" in client.request(wire.change_text(client.head(), many * 16385))[1]
    empty_entries = wire.call_text(wire.CHANGE, wire.pack([(7, b"")]) * 1000000)
    assert b"too many names" in client.request(empty_entries)[1]
    large = wire.entry(TOP + b"/f", bytes(2 << 20))
    assert client.request(wire.change_text(client.head(), [large]))[0] == errno.EFBIG


def slow_uploads() -> None:
    def resident() -> int:
        pid = Path(f"{MOUNT}.pid").read_text().strip()
        return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE")

    lines, size = [token(suffix=f"-{i}") for i in range(10)], 16 << 20
    clients, before, taken = [wire.connect(lines[i % 10]) for i in range(100)], resident(), 0
    for client in clients:
        if client.call(wire.REQUEST, [(1, size)])[0] == wire.DONE:
            client.upload(bytes(size - 1))
            taken += size
    grown = resident() - before
    print(f"{taken >> 20} MiB were taken, and the member has grown by {grown >> 20} MiB")
    assert taken == 256 << 20 and (grown < 300 << 20 or os.environ.get("QFS_SANITIZE"))
    client = wire.connect(lines[0])
    assert client.request(wire.change_text(client.head(), [wire.entry(TOP + b"/f")]))[0] == 0


def relay(listener: socket.socket, address: str, cut_at: int, has_cut: threading.Event) -> None:
    """Passes bytes on, but for message `cut_at`. Then it undoes the put, if that was made."""
    host, port = address.rsplit(":", 1)
    with contextlib.suppress(OSError):
        while True:
            with listener.accept()[0] as a, socket.create_connection((host, int(port))) as b:
                while data := (source := select.select([a, b], [], [])[0][0]).recv(1 << 16):
                    cut_at -= 1
                    if cut_at == 0:
                        for file in HERE.glob("k*"):
                            file.unlink()
                        has_cut.set()
                        break
                    (b if source is a else a).sendall(data)


def cuts() -> None:
    quorumfs("token", "create", NAME, "--publish", TOP.decode(), "-o", "token")
    address, undone = wire.Line(Path("token").read_text()).address, 0
    for cut_at in list(range(1, 14)) * 3:
        name, has_cut = f"k{os.urandom(4).hex()}", threading.Event()
        with socket.create_server(("127.0.0.1", 0)) as listener:
            arguments = listener, address, cut_at, has_cut
            threading.Thread(target=relay, args=arguments, daemon=True).start()
            way = ["--token-file", "token", "--via", f"127.0.0.1:{listener.getsockname()[1]}"]
            subprocess.run([PROGRAM, "put", f"{NAME}/nginx/{name}", "v", *way], check=True)
            listener.shutdown(socket.SHUT_RDWR)
        assert quorumfs("log", str(HERE / name)).count("    put ") == 1, f"cut at {cut_at}"
        undone += not (HERE / name).exists()
    assert undone > 0, "no cut has met the answer to a commit"


globals()[sys.argv[1]]()
