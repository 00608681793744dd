"""events_lookers.py DIRECTORY SEED PASSES: watchers that look at a file at each of its events.

A round writes one file a few times, beside one watcher. With more watchers, the early look of one
would bring the events that another one lacks. A pass has a round for each place of the watcher,
each mask and each way to look, on a new file and on an old one. RULES says what has to hold.

The writer waits for the watcher after each call, or goes on at once. So some looks are too early
for certain, and others race with the commit. The rules hold however the races end.

With "planted" as PASSES, it shows each rule a history that breaks it.
"""

import itertools
import multiprocessing
import os
import random
import select
import subprocess
import sys
import threading
from collections import Counter
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection
from typing import Iterator, NamedTuple

from events_watch import PATIENCE_S, Inotify, wait_until_told

PLACES = ["another session", "the same session", "the same process"]
CHANGES = ["CREATE", "MODIFY", "ATTRIB", "CLOSE_WRITE", "MOVED_FROM", "MOVED_TO", "DELETE"]
MASKS = [["MODIFY"], ["CLOSE_WRITE"], ["CREATE"], CHANGES]
WAYS = ["stat", "read", "list and read", "read a descriptor"]

Seen = bytes | int | None  # a content, a size, or that the name is missing


class Plan(NamedTuple):
    place: str
    mask: list[str]
    way: str
    is_new: bool


class Look(NamedTuple):
    event: str
    seen: Seen


# ---- The watcher ----


def look(path: str, way: str, kept: int) -> Seen:
    directory, name = os.path.split(path)
    if way == "read a descriptor":
        return os.pread(kept, 1 << 16, 0)
    if way == "list and read" and name not in os.listdir(directory):
        return None
    try:
        if way == "stat":
            return os.stat(path).st_size
        with open(path, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None


def watch_file(writer: Connection, inotify: Inotify, path: str, plan: Plan) -> None:
    """Looks at each event. A question gets all looks so far, once the queue has been served."""
    looks: list[Look] = []
    with ExitStack() as files:
        kept = -1
        if plan.way == "read a descriptor":
            kept = files.enter_context(open(path, "rb")).fileno()
            look(path, plan.way, kept)  # a first read gets the version of the open
        inotify.add(os.path.dirname(path), plan.mask)
        inotify.take()
        writer.send(looks)
        while True:
            is_asked = writer.fileno() in select.select([writer.fileno(), inotify.fd], [], [])[0]
            if is_asked and writer.recv() == "stop":
                break
            for event in inotify.take():
                if event.name == os.path.basename(path):
                    looks.append(Look(event.kind, look(path, plan.way, kept)))
            if is_asked:
                writer.send(looks)
    writer.send(looks)


def serve(writer: Connection, place: str) -> None:
    if place == "another session":
        if os.fork():  # a descendant would see the writer's new files
            return
        os.setsid()
    inotify = Inotify()
    with suppress(EOFError):  # the writer has ended
        while True:
            watch_file(writer, inotify, *writer.recv())


class Watcher:
    """The writer's end of a watcher, which ends with this program."""

    def __init__(self, place: str) -> None:
        self.pipe, far = multiprocessing.Pipe()
        if place == "the same process":
            threading.Thread(target=serve, args=(far, place), daemon=True).start()
        else:
            child = multiprocessing.get_context("fork").Process(
                target=self.serve_in_child, args=(far, place), daemon=True
            )
            child.start()
            far.close()
            if place == "another session":
                child.join()

    def serve_in_child(self, far: Connection, place: str) -> None:
        self.pipe.close()  # so it hears of the writer's death
        serve(far, place)

    def ask(self, question: object = "looks") -> list[Look]:
        self.pipe.send(question)
        if not self.pipe.poll(PATIENCE_S):
            raise TimeoutError("the watcher does not answer")
        return list(self.pipe.recv())


# ---- The rules ----


class History(NamedTuple):
    plan: Plan
    contents: list[bytes]  # what the writer has closed or synced, the newest last
    looks: list[Look]
    events: list[str]  # of a watcher that hears all changes and does not look

    def shows(self, seen: Seen, contents: list[bytes]) -> bool:
        return any(seen in (content, len(content)) for content in contents)


def ends_with_the_newest(h: History) -> bool:
    return h.plan.mask == ["CREATE"] or bool(h.looks) and h.shows(h.looks[-1].seen, h.contents[-1:])


def sees_nothing_unfinished(h: History) -> bool:
    found = [seen for _, seen in h.looks if seen is not None]
    return h.plan.place != "another session" or all(h.shows(seen, h.contents) for seen in found)


def hears_of_a_missed_name(h: History) -> bool:
    missed = [at for at, (_, seen) in enumerate(h.looks) if seen is None]
    if not missed:
        return True
    if "CREATE" not in h.plan.mask:
        return h.events.count("CREATE") > 1
    return any(event == "CREATE" for event, _ in h.looks[missed[-1] + 1 :])


def ends_with_close_write(h: History) -> bool:
    return h.events[-1:] == ["CLOSE_WRITE"]


RULES = {
    "a watcher of modify or close_write ends with the newest content": ends_with_the_newest,
    "another session sees only what was closed or synced": sees_nothing_unfinished,
    "a name that was missing gets IN_CREATE again": hears_of_a_missed_name,
    "the last event is IN_CLOSE_WRITE": ends_with_close_write,
}


def broken_rules(history: History) -> list[str]:
    return [words for words, holds in RULES.items() if not holds(history)]


def finds_planted_faults() -> bool:
    missed, found, last = Look("CREATE", None), Look("CREATE", b"one"), Look("MODIFY", b"three")
    plan = Plan("another session", CHANGES, "read", True)
    events = ["CREATE", "MODIFY", "CREATE", "MODIFY", "CLOSE_WRITE"]
    sound = History(plan, [b"one", b"three"], [missed, found, last], events)
    of_modify = sound._replace(plan=plan._replace(mask=["MODIFY"]))
    stale, unfinished, unheard, not_closed = RULES
    planted = [
        (sound, []),
        (sound._replace(looks=[missed, found]), [stale]),
        (sound._replace(looks=[Look("MODIFY", 3)]), [stale]),
        (sound._replace(looks=[]), [stale]),
        (sound._replace(looks=[Look("MODIFY", b""), last]), [unfinished]),
        (sound._replace(looks=[Look("MODIFY", b"thr"), last]), [unfinished]),
        (sound._replace(looks=[Look("MODIFY", 0), last]), [unfinished]),
        (sound._replace(looks=[missed, last]), [unheard]),
        (of_modify._replace(looks=[Look("MODIFY", None), last], events=events[2:]), [unheard]),
        (sound._replace(events=[*events, "MODIFY"]), [not_closed]),
    ]
    wrong = [(history, rules) for history, rules in planted if broken_rules(history) != rules]
    for history, rules in wrong:
        print(f"{history} breaks {rules}, but the verdict is {broken_rules(history)}")
    return not wrong


# ---- The writer ----


class Round:
    """One file with its watcher, and what has happened to it."""

    def __init__(self, path: str, plan: Plan, watcher: Watcher, chance: random.Random) -> None:
        self.path, self.plan, self.watcher, self.chance = path, plan, watcher, chance
        self.waits = chance.random() < 0.5
        self.contents: list[bytes] = []
        self.events: list[str] = []
        self.writes: list[str] = []
        self.pieces = 0

    def piece(self) -> bytes:
        """Returns a line that is longer than all before it together, so a size names a content."""
        self.pieces += 1
        return b"%d" % (self.pieces % 10) * 2**self.pieces + b"\n"

    def pace(self) -> None:
        if self.waits:
            self.watcher.ask()

    def open(self, flags: int) -> int:
        fd = os.open(self.path, os.O_WRONLY | os.O_CREAT | flags, 0o644)
        self.pace()
        return fd

    def write(self, fd: int, before: bytes = b"") -> bytes:
        """Writes a piece, and returns the content that it makes of `before`."""
        piece = self.piece()
        os.write(fd, piece)
        self.pace()
        return before + piece

    def shell(self, script: str) -> None:
        piece = self.piece()
        subprocess.run(["sh", "-c", script, self.path, piece], check=True)
        self.contents.append(piece)

    def check(self) -> History:
        """Waits for all events and looks, and ends the program if they break a rule."""
        wait_until_told(os.path.dirname(os.path.dirname(self.path)))
        name = os.path.basename(self.path)
        self.events += [e.kind for e in recorder.take() if e.name == name and e.kind in CHANGES]
        history = History(self.plan, self.contents, self.watcher.ask(), self.events)
        if broken := broken_rules(history):
            sizes = [(e, len(s) if isinstance(s, bytes) else s) for e, s in history.looks]
            sys.exit(
                f"not true of {name}: {'; '.join(broken)}\n  {self.plan}\n"
                f"  writes: {self.writes}, waiting for the watcher: {self.waits}\n"
                f"  sizes of the contents: {[len(content) for content in self.contents]}\n"
                f"  sizes at the looks: {sizes}\n  all events: {self.events}"
            )
        return history


def replace(r: Round) -> None:
    fd = r.open(os.O_TRUNC)
    r.contents.append(r.write(fd))
    os.close(fd)


def replace_in_pieces(r: Round) -> None:
    fd = r.open(os.O_TRUNC)
    r.contents.append(r.write(fd, r.write(fd)))
    os.close(fd)


def append(r: Round) -> None:
    fd = r.open(os.O_APPEND)
    r.contents.append(r.write(fd, r.write(fd, b"".join(r.contents[-1:]))))
    os.close(fd)


def make_empty(r: Round) -> None:
    if not r.contents:  # a new empty file has no IN_MODIFY on any file system
        replace(r)
    os.close(r.open(os.O_TRUNC))
    r.contents.append(b"")


def sync_and_close(r: Round) -> None:
    fd = r.open(os.O_TRUNC)
    r.contents.append(r.write(fd))
    os.fsync(fd)
    r.pace()
    os.close(fd)


def write_with_o_sync(r: Round) -> None:
    fd = r.open(os.O_TRUNC | os.O_SYNC)
    r.contents.append(r.write(fd))
    r.contents.append(r.write(fd, r.contents[-1]))
    os.close(fd)


def sync_and_stay_open(r: Round) -> None:
    fd = r.open(os.O_TRUNC)
    r.contents.append(r.write(fd))
    os.fsync(fd)
    r.check()
    os.close(fd)


def close_beside_child(r: Round) -> None:
    fd = r.open(os.O_TRUNC)
    r.contents.append(r.write(fd))
    with subprocess.Popen("cat", stdin=subprocess.PIPE, pass_fds=[fd]):
        os.close(fd)
        r.check()


def redirect(r: Round) -> None:
    r.shell('printf %s "$1" >"$0"')


def tee(r: Round) -> None:
    r.shell('printf %s "$1" | tee "$0" >/dev/null')


def copy(r: Round) -> None:
    if not r.contents:  # cp makes a new file with O_EXCL, which commits the name at once
        r.contents.append(b"")
    r.shell('printf %s "$1" | cp /dev/stdin "$0"')


WRITES = 3 * [replace, replace_in_pieces, append, make_empty, sync_and_close, write_with_o_sync]
WRITES += 3 * [redirect, tee, copy]
# These are rarer, since each lasts until the daemon gives up on the kernel's own event.
WRITES += [sync_and_stay_open, close_beside_child]


def play(r: Round) -> History:
    if not r.plan.is_new:
        r.contents.append(r.chance.choice([b"", b"0"]))
        with open(r.path, "wb") as file:
            file.write(r.contents[0])
        wait_until_told(os.path.dirname(os.path.dirname(r.path)))
    recorder.take()
    r.watcher.ask((r.path, r.plan))
    for write in r.chance.choices(WRITES, k=r.chance.choice([1, 1, 2, 3])):
        r.writes.append(write.__name__)
        write(r)
    history = r.check()
    r.watcher.ask("stop")
    return history


# ---- The passes ----

CASES = ["a missing name", *(f"an old content in {place}" for place in PLACES)]


def cases_of(h: History) -> Iterator[str]:
    """Yields the kinds of early looks that the history has for certain."""
    if any(seen is None for _, seen in h.looks):
        yield CASES[0]
    if not h.plan.is_new and h.looks and h.contents[0] not in h.contents[1:]:
        if h.shows(h.looks[0].seen, h.contents[:1]):
            yield f"an old content in {h.plan.place}"


def plans_of(chance: random.Random) -> list[Plan]:
    plans = itertools.starmap(Plan, itertools.product(PLACES, MASKS, WAYS, [True, False]))
    possible = [plan for plan in plans if not (plan.is_new and plan.way == "read a descriptor")]
    return chance.sample(possible, len(possible))


def run_passes(parent: str, seed: int, passes: int) -> bool:
    """Returns whether all CASES were met. It adds a few passes if chance has left one out."""
    chance, numbers = random.Random(seed), itertools.count()
    met: Counter[str] = Counter()
    watchers = {place: Watcher(place) for place in PLACES}
    os.mkdir(f"{parent}/watched")
    recorder.add(f"{parent}/watched", [*CHANGES, "OPEN"])  # IN_OPEN keeps two IN_CREATE apart
    for done in range(1, passes + 6):
        for plan in plans_of(chance):
            path = f"{parent}/watched/file{next(numbers)}"
            met.update(cases_of(play(Round(path, plan, watchers[plan.place], chance))))
        print(f"rounds with early looks after pass {done}: {[(c, met[c]) for c in CASES]}")
        if done >= passes and all(met[case] for case in CASES):
            return True
    return False


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    if sys.argv[3] == "planted":
        sys.exit(not finds_planted_faults())
    print(f"seed {sys.argv[2]}", flush=True)
    recorder = Inotify()
    sys.exit(not run_passes(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])))
