"""flushes.py COMMAND...: runs it under strace, and fails if it leaves out a flush.

ext4 and xfs flush more than they are asked to, so tests/power does not show each missing one.
These rules hold for all below the working directory:

- A file is flushed before it is renamed, and the databases are flushed before CURRENT is renamed.
- A thread flushes the name from a rename, a link or a new segment before its next rename.
- A segment and its name are flushed before entries are written to it.
- At the end all files and directories are flushed.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator

CALLS = (
    "/^(open|mkdir|rename|unlink|link)(at2?)?$,rmdir,write,pwrite64,ftruncate,fallocate,"
    "copy_file_range,fsync,fdatasync"
)
UNFINISHED = " <unfinished ...>"
# No start needs these.
DISPENSABLE = re.compile(r"(/lock|/ballast|-shm|/state)$|/\.quorumfs-check-")
# These must not come back after a power failure.
REMOVED_FOR_GOOD = re.compile(r"/(init|\d+-\d+)$")


class Disk:
    def __init__(self) -> None:
        self.contents: set[str] = set()  # these two have the paths that await a flush
        self.names: set[str] = set()
        self.opened: dict[str, str] = {}  # by descriptor
        self.is_synchronous: dict[tuple[str, str], bool] = {}  # by descriptor and path
        self.last_name: dict[str, str] = {}  # by thread
        self.known = {f"{d}/{n}" for d, _, names in os.walk(os.getcwd()) for n in names}
        self.flushes = 0

    def paths(self, arguments: str) -> list[str]:
        def resolve(base: str, name: str) -> str:
            name = re.sub(r"^/proc/self/fd/(\d+)", lambda m: self.opened[m[1]], name)
            return os.path.abspath(os.path.join(base, name))

        return [resolve(*found) for found in re.findall(r'(?:<([^>]*)>, )?"([^"]*)"', arguments)]

    def open(self, thread: str, fd: str, path: str, flags: str) -> None:
        self.opened[fd] = path
        self.is_synchronous[fd, path] = "O_DSYNC" in flags
        if "O_CREAT" in flags and path not in self.known:
            self.known.add(path)
            self.names.add(path)
            if os.path.basename(path).startswith("open-"):
                self.last_name[thread] = path

    def write(self, fd: str, path: str) -> None:
        if self.is_synchronous.get((fd, path)):
            require_none({path} & (self.contents | self.names), "before a synchronous write")
        elif (fd, path) in self.is_synchronous:
            self.contents.add(path)

    def flush(self, path: str) -> None:
        self.flushes += 1
        self.contents.discard(path)
        self.names = {name for name in self.names if os.path.dirname(name) != path}

    def rename(self, thread: str, old: str, new: str) -> None:
        when = f"before the rename to {new}"
        require_none({old} & self.contents | {self.last_name.get(thread, "")} & self.names, when)
        if new.endswith("/CURRENT"):
            require_none({p for p in self.contents | self.names if p.endswith(".db")}, when)
        self.remove(old)
        self.names.add(new)
        self.last_name[thread] = new

    def link(self, thread: str, old: str, new: str) -> None:
        self.contents.add(old)  # another process may have written it
        self.names.add(new)
        self.last_name[thread] = new

    def remove(self, path: str) -> None:
        for paths in self.contents, self.names, self.known:
            paths.discard(path)
        if REMOVED_FOR_GOOD.search(path):
            self.names.add(path)

    def take(self, thread: str, call: str, arguments: str, result: str) -> None:
        files = re.findall(r"(\d+)<([^>]*)>", f"{arguments} {result}")
        if call.startswith("open"):
            self.open(thread, files[-1][0], files[-1][1], arguments)
        elif call.startswith("mkdir"):
            self.names.add(*self.paths(arguments))
        elif call.startswith("link"):
            self.link(thread, *self.paths(arguments))
        elif call.startswith("rename"):
            self.rename(thread, *self.paths(arguments))
        elif call.startswith(("unlink", "rmdir")):
            self.remove(*self.paths(arguments))
        elif call.endswith("sync"):
            self.flush(files[0][1])
        elif call == "ftruncate" and arguments.endswith("-wal>, 0"):
            pass  # a checkpoint has copied its frames, so they may come back
        elif files and "(deleted)" not in arguments:
            self.write(*files[-1])


def require_none(paths: set[str], when: str) -> None:
    for path in sorted(paths):
        if path.startswith(os.getcwd() + "/") and not DISPENSABLE.search(path):
            sys.exit(f"{path} or its name is not flushed {when}")


def successful_calls(trace: str) -> Iterator[tuple[str, ...]]:
    """In the order of their ends. strace splits a line if another thread comes between."""
    begun: dict[str, str] = {}
    for thread, text in re.findall(r"^(\d+) +(.*)$", trace, re.MULTILINE):
        if text.startswith("<... "):
            text = begun.pop(thread, "") + text.partition(" resumed>")[2]
        if text.endswith(UNFINISHED):
            begun[thread] = text.removesuffix(UNFINISHED)
        elif call := re.fullmatch(r"(\w+)\((.*)\) += (\d.*)", text):
            yield (thread, *call.groups())


def main() -> None:
    disk = Disk()
    # LeakSanitizer does not work under strace.
    os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
    with tempfile.NamedTemporaryFile("r") as trace:
        strace = ["strace", "-fy", "-s0", "-o", trace.name, "-e", f"trace={CALLS}"]
        subprocess.run([*strace, *sys.argv[1:]], check=True)
        for call in successful_calls(trace.read()):
            disk.take(*call)
    require_none(disk.contents | disk.names, "at the end")
    if not disk.flushes:
        sys.exit("no flush was seen")


if __name__ == "__main__":
    main()
