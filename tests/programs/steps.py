"""The steps of random programs.

A step is a function of the world, a process and a source of chance. It takes the lock that it
needs, and does nothing if the program may not do that now. So every part of a program is a program,
too, and a failing one can be shrunk by leaving steps out.
"""

import os
from random import Random
from typing import Callable

from world import ALL, RECORD, RECORDS, File, OpenFile, Process, World

NAMES = ["f1", "f1", "f2", "r1", "r1", "r2", "u1", "u2"]
FDS_MAX = 4
PROCESSES_MAX = 4
READ_MAX = 16384  # as much as an actor reads
DATA_FD, LOCK_FD = 30, 31
# How a lock file is locked and unlocked.
LOCK_FILE_CALLS = {
    "flock": (("flockw", LOCK_FD, "x"), ("flock", LOCK_FD, "u")),
    "fcntl": (("lockw", LOCK_FD, "w"), ("lock", LOCK_FD, "u")),
}

Step = Callable[[World, Process, Random], None]


def pick(process: Process, chance: Random, kinds: str) -> int | None:
    fds = [fd for fd, opened in sorted(process.fds.items()) if opened.file.kind in kinds]
    return chance.choice(fds) if fds else None


# ---- Locks ----


def sync_what_locks_guard(world: World, process: Process) -> None:
    """A lock of the process may end now, which may commit edits that were begun under it. The world
    does not know whose lock that was, so the program commits them first."""
    writer = process.founder or process
    for fd, opened in sorted(writer.fds.items()):
        if opened.edits and opened.may_be_guarded:
            commit(world, writer, opened)
            world.both(writer, "fsync", fd)


def lock(world: World, process: Process, fd: int, records: range, how: str) -> bool:
    """`how` is s, x or u. The tree may give a lock back after close has returned: so it waits."""
    opened = process.fds[fd]
    file = opened.file
    if file.kind == "f":
        command, words = "flock", [fd, how]
    else:
        how = {"s": "r", "x": "w", "u": "u"}[how]
        length = 0 if records[-1] == RECORDS else len(records) * RECORD
        command, words = "lock", [fd, how, records[0] * RECORD, length]
    sync_what_locks_guard(world, process)
    was_free = not world.is_locked(file)
    wanted = process.reference.call(command, *words)
    world.ask(process, wanted, command + "w" * (wanted == "ok"), *words)
    if wanted != "EBADF" and how != "u":
        file.making.discard(opened)
    if file.kind == "f":  # a conversion gives up the old lock first
        opened.flock = how if wanted == "ok" else "u"
    elif wanted == "ok":
        process.ranges.setdefault(file, {}).update(dict.fromkeys(records, how))
    if was_free and file.name and process.holds(file, ALL, False):
        file.sizes = {world.size_of(file)}
    return wanted == "ok"


def locked(world: World, process: Process, chance: Random, records: range, writes: bool) -> int:
    """A descriptor through which the process may use these records now; 0 if there is none."""
    fd = pick(process, chance, "fr")
    if fd is None:
        return 0
    opened = process.fds[fd]
    file = opened.file
    inherits = any(other.opener is not process for other in process.opens_of(file))
    if not file.name or (writes and not opened.writable):
        return 0
    if inherits and not opened.writable and opened.flock == "u":
        return 0  # nothing tells the tree that this reader is meant by another process's lock
    if process.holds(file, records, writes) and opened not in file.making:
        return fd
    exclusive = writes or not opened.readable or (opened.writable and chance.random() < 0.3)
    return fd if lock(world, process, fd, records, "x" if exclusive else "s") else 0


def some_records(chance: Random) -> range:
    first = chance.randrange(RECORDS)
    return chance.choice([range(first, first + 1), range(first, first + 1), ALL])


def change_lock(world: World, process: Process, chance: Random) -> None:
    if fd := pick(process, chance, "fr"):
        lock(world, process, fd, some_records(chance), chance.choice("sxuu"))


def unlock(world: World, process: Process, chance: Random) -> None:
    if fd := pick(process, chance, "fr"):
        lock(world, process, fd, ALL, "u")


# ---- Under a lock ----


def note_size(world: World, file: File, *sizes: int) -> None:
    file.sizes |= {world.size_of(file), *sizes}


def padded(answer: str) -> str:
    """A hole and the end of the file are the same to a process that has locked one record."""
    return answer.replace("\\x00", "").rstrip()


def read_record(world: World, process: Process, chance: Random) -> None:
    record = chance.randrange(RECORDS)
    if fd := locked(world, process, chance, range(record, record + 1), False):
        world.both(process, "pread", fd, record * RECORD, RECORD, level=padded)


def write_record(world: World, process: Process, chance: Random) -> None:
    record = chance.randrange(RECORDS)
    fd = locked(world, process, chance, range(record, record + 1), True)
    if fd and "a" not in process.fds[fd].flags:
        world.both(process, "pwrite", fd, record * RECORD, world.text())
        note_size(world, process.fds[fd].file, (record + 1) * RECORD)


def read_whole(world: World, process: Process, chance: Random) -> None:
    if fd := locked(world, process, chance, ALL, False):
        calls = [("size", fd), ("end", fd), ("pread", fd, chance.choice([0, RECORD]), READ_MAX)]
        for call in chance.sample(calls, chance.randint(1, 3)):
            world.both(process, *call)


def write_whole(world: World, process: Process, chance: Random) -> None:
    if fd := locked(world, process, chance, ALL, True):
        append = "write" if "a" in process.fds[fd].flags else "append"
        size = chance.choice([0, chance.randrange(RECORDS + 2)]) * RECORD
        call = chance.choice([(append, fd, world.text())] * 2 + [("ftruncate", fd, size)])
        world.both(process, *call)
        note_size(world, process.fds[fd].file)


def append_in_a_crowd(world: World, process: Process, chance: Random) -> None:
    """The holder finds the end again and again, while a bystander asks for the size."""
    if fd := locked(world, process, chance, ALL, True):
        file = process.fds[fd].file
        if chance.random() < 0.5 or world.size_of(file) > READ_MAX // 2:
            world.both(process, "ftruncate", fd, 0)
        before = world.size_of(file)
        with world.beside(process.member, "stat", file.name):
            world.both(process, "repeat", 30, "append", fd, world.text())
        note_size(world, file, *range(before, world.size_of(file), RECORD))


# ---- Under a lock on another file ----


def update_under_lock_file(world: World, process: Process, chance: Random) -> None:
    """The process keeps the data file open from one lock to the next, and never commits it."""
    if process.forked:
        return
    if not process.has_data_file or chance.random() < 0.2:
        if process.has_data_file:
            world.both(process, "close", DATA_FD)
        world.both(process, "open", DATA_FD, "data", "+")
        process.has_data_file = True
    take, end = LOCK_FILE_CALLS[world.lock_file_kind]
    world.both(process, "open", LOCK_FD, "data.lock", "+")
    world.both(process, *take)
    for _ in range(chance.randint(1, 3)):
        offset = chance.randrange(RECORDS) * RECORD
        world.both(process, "pread", DATA_FD, offset, READ_MAX)
        calls = [("pwrite", DATA_FD, offset, world.text()), ("ftruncate", DATA_FD, offset)]
        world.both(process, *chance.choice(calls))
    if chance.random() < 0.5:
        world.both(process, *end)
    world.both(process, "close", LOCK_FD)


def check_before_close(world: World, process: Process, chance: Random) -> None:
    """A child reads what the process has written. A bystander still gets the content before."""
    if process.forked:
        return
    fd = process.free_fd()
    before = process.reference.call("get", "checked")
    world.both(process, "open", fd, "checked", chance.choice(["wt", "w"]))
    world.both(process, "pwrite", fd, chance.randrange(RECORDS) * RECORD, world.text())
    with world.child_of(process) as checker:
        world.both(checker, "stat", "checked", level=lambda answer: answer.rsplit(" ", 1)[0])
        world.both(checker, "get", "checked")
    seen = chance.choice(world.bystanders).call("get", "checked")
    world.expect("a bystander reads checked", seen, seen == before, before)
    world.both(process, "close", fd)


# ---- Without a lock: edits are private until they are committed, which no timer does here ----


def edit(world: World, process: Process, chance: Random) -> None:
    fd = pick(process, chance, "u")
    if fd and (opened := process.fds[fd]).writable:
        offset = chance.randrange(RECORDS) * RECORD
        call: tuple[object, ...] = ("pwrite", fd, offset, world.text())
        if "a" in opened.flags:
            call = ("write", fd, world.text())
        elif chance.random() < 0.2:
            call = ("ftruncate", fd, offset)
        world.ask(process, "ok", *call)
        opened.may_be_guarded |= world.has_exclusive_lock(process)
        opened.edits += [("ftruncate", fd, 0)] * opened.truncates + [call]
        opened.truncates = opened.bare = False
        if "s" in opened.flags and call[0] != "ftruncate":
            commit(world, process, opened)


def overtake(world: World, file: File) -> None:
    """The file has a new content. That makes each O_TRUNC void which no write follows."""
    for process in world.processes:
        for opened in process.opens_of(file):
            if opened.bare:
                opened.edits.clear()
                opened.truncates = True


def commit(world: World, process: Process, opened: OpenFile) -> None:
    opened.truncates &= not opened.bare  # a commit ends an O_TRUNC that was overtaken
    edits, opened.edits, opened.bare = opened.edits, [], False
    opened.may_be_guarded = False
    for call in edits:
        assert process.reference.call(*call) == "ok"
    if edits:
        overtake(world, opened.file)


def read_what_was_told(world: World, process: Process, file: File) -> None:
    """The next read after a look at the attributes is of their version. So it comes at once."""
    for fd, opened in process.fds.items():
        if opened.file is file and file.kind == "u" and file.name and not opened.writable:
            world.both(process, "pread", fd, 0, READ_MAX)


def read_again(world: World, process: Process, chance: Random) -> None:
    fd = pick(process, chance, "u")
    if fd and not process.fds[fd].writable and process.fds[fd].file.name:
        file = process.fds[fd].file
        edited = any(o.file is file and o.edits for p in world.processes for o in p.fds.values())
        for call in chance.sample(["size", "end"], chance.randint(0, 2)):
            if call == "size" or not edited:  # the manual's exception "File sizes"
                world.both(process, call, fd)
        world.both(process, "pread", fd, 0, READ_MAX)


def put(world: World, process: Process, chance: Random) -> None:
    name, fd = chance.choice(["u1", "u2"]), process.free_fd()
    if process.forked:
        return
    file = world.files.setdefault(name, File(name, "u"))
    if not any(opened.writable for opened in process.opens_of(file)):
        world.both(process, "open", fd, name, chance.choice(["wct", "wca"]))
        world.both(process, "write", fd, world.text())
        world.both(process, "close", fd)
        overtake(world, file)
        read_what_was_told(world, process, file)
        other = chance.choice(world.processes)  # at once, when a member that lags would show it
        read_again(world, other, chance)


# ---- Descriptors ----


def choose_flags(process: Process, file: File | None, chance: Random) -> str:
    flags = chance.choice(["r", "w", "wa", "+", "+", "+", "+a"])
    if file and file.kind == "u":
        return chance.choice(["r", "r", "r", "w", "wa", "wt", "ws"])
    if file and flags != "r" and process.holds(file, ALL, True) and chance.random() < 0.5:
        flags += "t"
    if flags != "r" and chance.random() < 0.1:
        flags += "s"
    return flags + ("c" if file and file.making else chance.choice(["c", "c", "c", "cx", ""]))


def open_file(world: World, process: Process, chance: Random) -> None:
    name, fd = chance.choice(NAMES), process.free_fd()
    file = world.files.get(name)
    flags = choose_flags(process, file, chance)
    if len(process.fds) >= FDS_MAX or (name[0] == "u" and (process.forked or not file)):
        return
    if file and (file.kind == "u" or file.making) and process.opens_of(file):
        return
    if file and file.kind == "u":
        open_unlocked(world, process, fd, OpenFile(file, process, flags))
    elif world.both(process, "open", fd, name, flags):
        opened = OpenFile(world.files.setdefault(name, File(name, name[0])), process, flags)
        process.fds[fd] = opened
        if (not file and "x" not in flags) or opened.file.making:
            opened.file.making.add(opened)
        note_size(world, opened.file)
        if chance.random() < 0.5:
            process.numbers[fd] = world.ask(process, None, "ino", fd)


def open_unlocked(world: World, process: Process, fd: int, opened: OpenFile) -> None:
    world.ask(process, "ok", "open", fd, opened.file.name, opened.flags)
    assert process.reference.call("open", fd, opened.file.name, opened.flags.strip("t")) == "ok"
    process.fds[fd] = opened
    opened.may_be_guarded = world.has_exclusive_lock(process)
    if "t" in opened.flags and world.size_of(opened.file):
        opened.edits.append(("ftruncate", fd, 0))
        opened.bare = True
    else:
        opened.truncates = "t" in opened.flags
    read_what_was_told(world, process, opened.file)


def close_fd(world: World, process: Process, fd: int) -> None:
    if process.fds[fd].file.kind != "u":
        sync_what_locks_guard(world, process)
    opened = process.fds.pop(fd)
    commit(world, process, opened)
    world.both(process, "close", fd)
    process.ranges.pop(opened.file, None)
    process.numbers.pop(fd, None)
    if opened not in process.fds.values():
        opened.file.making.discard(opened)


def close(world: World, process: Process, chance: Random) -> None:
    if fd := pick(process, chance, "fru"):
        close_fd(world, process, fd)


def fsync(world: World, process: Process, chance: Random) -> None:
    if fd := pick(process, chance, "fru"):
        commit(world, process, process.fds[fd])
        world.both(process, "fsync", fd)


def dup(world: World, process: Process, chance: Random) -> None:
    if (fd := pick(process, chance, "fr")) and len(process.fds) < FDS_MAX:
        world.both(process, "dup", fd, process.free_fd())
        process.fds[process.free_fd()] = process.fds[fd]


def fork(world: World, process: Process, chance: Random) -> None:
    shareable = all(o.file.kind != "u" and not o.file.making for o in process.fds.values())
    if process.fds and shareable and len(world.processes) < PROCESSES_MAX:
        world.fork(process)


def identify(world: World, process: Process, chance: Random) -> None:
    """As programs check a file that they have open: is it linked, and is it that of the name?"""
    if fd := pick(process, chance, "fru"):
        opened = process.fds[fd]
        world.both(process, "nlink", fd)
        number = world.ask(process, process.numbers.get(fd), "ino", fd)
        process.numbers[fd] = number
        if opened.file.name and not opened.file.making and opened.opener is process:
            seen = process.tree.call("stat", opened.file.name)
            right = seen.split()[2:] == number.split()[1:]
            world.expect(f"{process.name} stat {opened.file.name}", seen, right, f"SIZE {number}")
        read_what_was_told(world, process, opened.file)


# ---- Names ----


def is_settled(world: World, *names: str) -> bool:
    return not any(world.files[name].making for name in names if name in world.files)


def unlink(world: World, process: Process, chance: Random) -> None:
    name = chance.choice(NAMES)
    if is_settled(world, name) and world.both(process, "unlink", name):
        world.files.pop(name).name = None
        identify(world, chance.choice(world.processes), chance)


def rename(world: World, process: Process, chance: Random) -> None:
    kind = chance.choice("fru")
    source, target = chance.sample([kind + "1", kind + "2"], 2)
    if kind == "u" and process.forked:
        return
    if source in world.files and is_settled(world, source, target):
        file = world.files.pop(source)
        for opened in process.opens_of(file):
            commit(world, process, opened)
        for other in world.processes:  # a rename commits the appends on its machine
            for opened in other.opens_of(file):
                if other.member == process.member and "a" in opened.flags:
                    commit(world, other, opened)
        world.both(process, "rename", source, target)
        if target in world.files:
            world.files[target].name = None
        world.files[target], file.name = file, target
        read_what_was_told(world, process, file)


def look(world: World, process: Process, chance: Random) -> None:
    """A bystander is told a size that the file has had since it was locked."""
    file = world.files.get(chance.choice(NAMES))
    if file and not file.making:
        member = chance.randrange(len(world.trees))
        seen = world.bystanders[member].call("stat", file.name)
        sizes = {world.size_of(file)} if file.kind == "u" else file.sizes
        right = seen.startswith("ok") and int(seen.split()[1]) in sizes
        world.expect(f"bystander{member + 1} stat {file.name}", seen, right, f"one of {sizes}")


def switch_link(world: World, process: Process, chance: Random) -> None:
    """A symbolic link is replaced again and again, while a bystander reads through it."""
    fd = process.free_fd()
    if not os.path.exists(world.reference + "/target"):
        world.both(process, "open", fd, "target", "wc")
        world.both(process, "close", fd)
        world.both(process, "symlink", "target", "link")
    with world.beside(chance.randrange(len(world.trees)), "get", "link"):
        for _ in range(10):
            world.both(process, "symlink", "target", "link.new")
            world.both(process, "rename", "link.new", "link")


def finish(world: World) -> None:
    """Closes everything. Then each member has the contents of the reference."""
    for process in world.processes:
        for fd in sorted(process.fds):
            close_fd(world, process, fd)
    for name in sorted(world.files):
        wanted = world.processes[0].reference.call("get", name)
        for member, bystander in enumerate(world.bystanders):
            bystander.call("open", 3, name, "r")
            if name[0] != "u":
                bystander.call(*(("flockw", 3, "s") if name[0] == "f" else ("lockw", 3, "r")))
            seen = bystander.call("read", 3, READ_MAX)
            bystander.call("close", 3)
            world.expect(f"bystander{member + 1} reads {name}", seen, seen == wanted, wanted)


WEIGHTS: dict[Step, float] = {
    open_file: 14,
    close: 6,
    dup: 1,
    fork: 1,
    fsync: 1,
    change_lock: 3,
    unlock: 10,
    read_record: 10,
    write_record: 10,
    read_whole: 8,
    write_whole: 8,
    update_under_lock_file: 4,
    check_before_close: 1,
    edit: 4,
    put: 3,
    read_again: 3,
    identify: 4,
    look: 4,
    unlink: 1,
    rename: 1,
    append_in_a_crowd: 1,
    switch_link: 0.3,
}
