"""guards.py TOKEN_FILE TOP: what a member answers to requests that no follower makes.

The token may read TOP/nginx and TOP/hosts/web7, and write TOP/services/web7."""

import sys
from pathlib import Path

import wire

LINE, TOP = wire.Line(Path(sys.argv[1]).read_text()), sys.argv[2].encode() + b"/"
OUTSIDE = (wire.REFUSAL, [(1, 2)])
UNKNOWN = (wire.REFUSAL, [(1, 1)])


def listed() -> wire.Connection:
    c = wire.Connection(LINE)
    assert c.hello()[0] == wire.WELCOME and c.ask()[0] == wire.LISTING
    return c


def expect(what: bytes, seen: object, wanted: object) -> None:
    assert seen == wanted, f"{what!r}: expected {wanted}, seen {seen}"


expect(b"its own", listed().get(TOP + b"nginx/conf"), (wire.CONTENTS, [(1, b"1\n")]))
for (
    path
) in b"db/password db/none nginx/../db/password nginx2/f hosts/web70/f services/web7".split():
    expect(path, listed().get(TOP + path), OUTSIDE)
among_own: wire.Fields = [(1, TOP + p) for p in (b"nginx/conf", b"db/password", b"nginx/conf")]
expect(b"among its own", listed().call(wire.GET, among_own), OUTSIDE)
expect(b"no listing", wire.connect(LINE).get(TOP + b"nginx/conf"), (0, []))
expect(b"no follower", wire.connect(LINE).ask(), (0, []))
for path in b"db", b"none", b"nginx/..", b"services", b"services/web7":
    expect(path, wire.Connection(LINE).hello(TOP + path), OUTSIDE)
for path in b"nginx/f", b"services/web70", b"services/web7/../../db/password":
    expect(path, listed().put(TOP + path), OUTSIDE)
expect(
    b"a link", listed().get(TOP + b"nginx/link/password"), listed().get(TOP + b"nginx/link/none")
)
assert listed().get(TOP + b"nginx/link/password")[0] == wire.REFUSAL
assert listed().put(TOP + b"services/web7/password")[0] == wire.REFUSAL  # web7 is a link to db
for name in LINE.name + b"-other", LINE.name + b".bak", b"none", b"../x":
    expect(name, wire.Connection(LINE).hello(name=name), UNKNOWN)
expect(b"no hello", wire.Connection(LINE).get(TOP + b"nginx/conf"), (0, []))
