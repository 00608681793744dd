"""worlds.py STEPS MOUNT MOUNT: two trees change alike inside a part, and differently outside.

After each change a client notes all that it gets. Both records have to be equal, but for revisions
and members, and for which contents come unasked. No name or content of the outside may be in them, and the client's listing has to be
that of the part. A second client may publish there, and makes each kind of request."""

import contextlib
import ctypes
import itertools
import os
import random
import shutil
import stat
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import wire

STEPS, MOUNTS = int(sys.argv[1]), [Path(word) for word in sys.argv[2:]]
SEED = int(os.environ.get("QFS_SEED", "1"))
PART, MARKER = ["in", "way/deep/in", "way/file"], "hidden"
ASKED = ["", "way", "way/deep", "in2", "yard", "way/file.x", "in/a", ".quorum-parts/ci"]
LISTS, LEASES = 7, 8  # of request.proto
Listing = dict[bytes, tuple[int, bytes]]


def exchange(a: Path, b: Path) -> None:
    at_cwd, flag = -100, 2
    if ctypes.CDLL(None, use_errno=True).renameat2(at_cwd, bytes(a), at_cwd, bytes(b), flag):
        raise OSError(ctypes.get_errno(), "renameat2")


def without_timing(fields: wire.Fields) -> object:
    """A round may come in the middle of a change. That decides which contents come unasked."""
    entries = [[f for f in wire.unpack(e) if f[0] != 7] for e in wire.texts(fields, 3)]
    return entries, sorted(wire.texts(fields, 4)), [f for f in fields if f[0] in (2, 5, 6)]


def names_the_outside(log: bytes) -> bool:
    """A write through the link `in/a/c`, to `../yard`, makes a `yard` inside the part."""
    inside = tuple(f"{top}/".encode() for top in PART)
    words = [word for word in log.split() if not word.startswith(inside)]
    return any(b"yard" in word or b"far0" in word for word in words)


class World:
    def __init__(self, mount: Path, number: int) -> None:
        self.mount, self.rng = mount, random.Random(f"{SEED} {number}")
        for directory in "in", "way/deep/in", "tick", f"{MARKER}{number}":
            (mount / directory).mkdir(parents=True)
        (mount / "in/old").write_text(f"{MARKER}: an old version")
        (mount / "in/old").write_text("present")
        options = [word for path in PART + ["tick"] for word in ("--read", path)]
        command = [os.environ["QUORUMFS"], "token", "create", "w", "--mount", str(mount), *options]
        line = wire.Line(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
        self.connection = wire.Connection(line)
        self.record: list[object] = [wire.texts(self.connection.hello()[1], 1)]
        self.listing: Listing = {}
        options = [word for path in PART for word in ("--publish", path)]
        command = [command[0], "token", "create", "ci", "--mount", str(mount), *options]
        self.publisher = wire.connect(wire.Line(subprocess.check_output(command, text=True)))
        self.seen = self.publisher.head()

    def remove_far_names(self) -> None:
        """Each step reads the whole tree, so that must not grow with the steps."""
        for name in list(self.mount.glob("far*")):
            remove(name)

    def change_outside(self) -> None:
        for _ in range(self.rng.randrange(3)):
            where = self.mount / self.rng.choice([".", "way", "way/deep"])
            name = where / self.rng.choice([f"{MARKER}{self.rng.randrange(9)}x", "in2", "file.x"])
            if where.is_symlink() or (self.mount / "way").is_symlink() or not where.is_dir():
                continue
            if name.exists():
                name.unlink()
            else:
                name.write_text(MARKER * self.rng.randrange(1, 99))

    def take_listing(self, fields: wire.Fields) -> None:
        if (2, 1) in fields:
            self.listing.clear()
        for path in wire.texts(fields, 4):
            self.listing.pop(path, None)
        for entry in map(wire.unpack, wire.texts(fields, 3)):
            [path], mode = wire.texts(entry, 1), dict(entry)[2]
            assert isinstance(mode, int)
            got = self.connection.get(path)[1] if stat.S_ISREG(mode) else []
            self.listing[path] = mode, b"".join(wire.texts(got, 1) or wire.texts(entry, 7))
            self.record.append(got)

    def catch_up(self, step: str) -> None:
        """The client asks only when a second one has seen the step, so it gets one listing."""
        (self.mount / "tick/step").write_text(step)
        watcher = wire.Connection(self.connection.line)
        assert watcher.hello(b"tick")[0] == wire.WELCOME  # that comes after a barrier and a round
        kind, fields = self.connection.ask(3000)
        assert kind == wire.LISTING, f"step {step}: the answer is of the kind {kind}"
        self.record.append(without_timing(fields))
        assert MARKER not in repr(fields), "the outside has leaked"
        self.take_listing(fields)

    def outside(self) -> object:
        names = [Path(d, n) for d, dirs, files in os.walk(self.mount) for n in dirs + files]
        return {
            name: (name.lstat().st_mode, name.is_dir() or name.lstat().st_ctime_ns)
            for name in names
            if not any(name.is_relative_to(self.mount / top) for top in PART)
            and name not in (self.mount / "way", self.mount / "way/deep")
        }

    def try_to_change(self, rng: random.Random) -> None:
        places = [*PART, *ASKED, "in/a/x", "in/b/x", "way/deep/in/a/x", "in/../yard/x"]
        path = rng.choice(places).encode()
        link = wire.entry(b"in/b", rng.choice([b"../yard", b"a/../../yard", b"/x"]), 0o120777)
        field = rng.choice([wire.entry(path), (5, path), (6, path), (11, path), link])
        before = self.outside()
        head = self.publisher.head()
        self.record.append(self.publisher.request(wire.change_text(head, [field], wire.DRY_RUN))[0])
        error = self.publisher.request(wire.change_text(head, [field]))[0]
        assert self.outside() == before and (error or field != link), f"{field!r} got outside"
        self.record.append(error)

    def ask_all(self) -> None:
        """Revisions, times and authors differ between the worlds."""
        head, ask = self.publisher.head(), self.publisher.request
        for path in (word.encode() for word in PART + ASKED):
            for revision in 0, self.seen, 5:
                error, reply = ask(wire.list_text(path, revision))
                entries = [] if error else map(wire.unpack, wire.texts(wire.unpack(reply), 1))
                self.record += [error, [[f for f in e if f[0] != 10] for e in entries]]
            [(_, body)] = wire.unpack(wire.list_text(path, self.seen).split(b"\n", 1)[1])
            error, reply = ask(wire.call_text(LISTS, [(1, body)]))
            single = ask(wire.list_text(path, self.seen))
            assert error == single[0]
            assert error or wire.texts(wire.unpack(reply), 7) == [single[1]]
            error, reply = ask(wire.call_text(wire.LOG, [(1, path), (2, self.seen), (3, head)]))
            lines = reply if error else wire.texts(wire.unpack(reply), 2)[0]
            assert error or not names_the_outside(lines), lines
            self.record += [error, [line.split(b"\t")[2:5] for line in lines.splitlines()]]
        assert ask(b"call 1\n" + wire.pack([(LEASES, 1)]))[0]
        assert b"tick" not in ask(b"read parts\n")[1] + ask(b"read followers\n")[1]
        self.seen = head

    def part(self) -> Listing:
        found: Listing = {}
        for top in PART + ["tick"]:
            path = self.mount / top
            if path.resolve() != path or not path.exists():
                continue
            below = [Path(d, n) for d, dirs, files in os.walk(path) for n in dirs + files]
            for name in [path, *below]:
                mode = name.lstat().st_mode
                content = name.read_bytes() if stat.S_ISREG(mode) else b""
                content = os.readlink(bytes(name)) if stat.S_ISLNK(mode) else content
                found[bytes(name.relative_to(self.mount))] = mode, content
        return found


def remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink()


def change_alike(rng: random.Random) -> Callable[[Path], object]:
    """`yard` lies outside, and has the same in both worlds. So names can cross the border."""
    places = [*PART, "way", "way/deep", "yard"]
    a, b = (rng.choice(places[:2] + ["yard"]) + "/" + rng.choice(["a", "b", "a/c"]) for _ in "ab")
    x, y, text = rng.choice(places), rng.choice(PART), str(rng.random())
    mode, far = rng.choice([0o700, 0o755, 0o644]), f"far{rng.random()}"
    changes: list[Callable[[Path], object]] = [
        lambda m: (m / a).write_text(text),
        lambda m: (m / a).write_text(text * 400),
        lambda m: (m / a).mkdir(parents=True),
        lambda m: (m / "way/deep/in/a").mkdir(parents=True),
        lambda m: (m / "way/file").write_text(text),
        lambda m: (m / a).symlink_to("../nowhere/x"),
        lambda m: (m / a).symlink_to("../yard"),
        lambda m: (m / a).chmod(mode),
        lambda m: (m / x).chmod(mode),
        lambda m: remove(m / a),
        lambda m: (m / a).rename(m / b),
        lambda m: (m / a).rename(m / far),
        lambda m: (m / x).rename(m / far),
        lambda m: exchange(m / a, m / b),
        lambda m: exchange(m / y, m / "yard"),
    ]
    return rng.choice(changes)


def compare_records(worlds: list[World], step: int) -> None:
    for notes in itertools.zip_longest(*(world.record for world in worlds)):
        assert MARKER not in repr(notes), f"step {step}: the outside has leaked"
        assert notes.count(notes[0]) == len(notes), f"step {step}: the records differ: {notes!r}"
    for world in worlds:
        world.record.clear()


def main() -> None:
    worlds, rng = [World(mount, i) for i, mount in enumerate(MOUNTS)], random.Random(SEED)
    for step in range(STEPS):
        change = change_alike(rng)
        for world in worlds:
            world.change_outside()
            with contextlib.suppress(OSError):  # then it fails in both worlds
                change(world.mount)
            world.change_outside()
            # Else a name that goes and comes back is listed only if a round falls in between.
            world.catch_up(f"{step}a")
            world.try_to_change(random.Random(f"{SEED} {step}"))
            world.ask_all()
            world.catch_up(f"{step}b")
            assert (
                world.listing == world.part()
            ), f"step {step}: the listing is not that of the part"
            world.remove_far_names()
        compare_records(worlds, step)


main()
