"""Changes files on one mount while the kernel of another keeps them, and asks there at once.

Prints the cases whose answer differs from that of a local directory, each one once.
"""

import argparse
import multiprocessing
import os
import stat
import tempfile
import time
from pathlib import Path
from typing import Callable

Change = Callable[[Path], object]
# Each case names the path that is asked for, and the change.
CASES: dict[str, tuple[str, Change]] = {
    "rewrite": ("d/f", lambda t: (t / "d/f").write_text("rewritten")),
    "chmod": ("d/f", lambda t: (t / "d/f").chmod(0o600)),
    "replace": ("d/f", lambda t: (t / "d/g").rename(t / "d/f")),
    "remove": ("d/f", lambda t: (t / "d/f").unlink()),
    "make": ("d/new", lambda t: (t / "d/new").write_text("new")),
    "move": ("d/f", lambda t: (t / "d").rename(t / "e/d")),
    "relink": ("link", lambda t: (t / "next").rename(t / "link")),
}


def fill(top: Path) -> None:
    (top / "d").mkdir(parents=True)
    (top / "e").mkdir()
    (top / "d/f").write_text("old")
    (top / "d/g").write_text("other")
    (top / "link").symlink_to("d/f")
    (top / "next").symlink_to("d/g")


def ask(path: Path) -> object:
    try:
        st = path.stat()
        return st.st_size, stat.S_IMODE(st.st_mode), st.st_nlink, path.read_text()
    except FileNotFoundError:
        return None


def requests(mount: Path) -> int:
    lines = (mount / ".quorum/metrics").read_text().splitlines()
    return next(int(x.split()[1]) for x in lines if x.startswith("quorumfs_requests_total "))


def warm_up(mount: Path, path: Path) -> None:
    """Returns when the kernel answers for the path by itself."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        before = requests(mount)
        for _ in range(50):
            os.path.lexists(path)
        if requests(mount) - before < 25:
            return
    raise TimeoutError(f"the kernel does not keep {path}")


def keep_asking(path: Path, cgroup: Path) -> None:
    (cgroup / "cgroup.procs").write_text(str(os.getpid()))
    while True:
        os.path.exists(path)


def is_fresh(args: argparse.Namespace, top: str, case: str) -> bool:
    name, change = CASES[case]
    path = args.there / top / name
    with tempfile.TemporaryDirectory() as local:
        fill(Path(local))
        change(Path(local))
        expected = ask(Path(local) / name)
    others = [
        multiprocessing.Process(target=keep_asking, args=(path, args.cgroup), daemon=True)
        for _ in range(3 if args.cgroup else 0)
    ]
    for other in others:
        other.start()
    for _ in range(args.warm_ups):
        warm_up(args.there, path)
    change(args.here / top)
    if args.reader:
        (args.there / ".quorum/revision").read_text()
    answers = {ask(path) for _ in range(args.asks)}
    for other in others:
        other.kill()
        other.join()
    return answers == {expected}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("here", type=Path, help="the mount that makes the changes")
    parser.add_argument("there", type=Path, help="the mount that is asked")
    parser.add_argument("top", help="a new directory in the tree")
    parser.add_argument("--reader", action="store_true", help="let it catch up before it is asked")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--warm-ups", type=int, default=1, help="before each change")
    parser.add_argument("--asks", type=int, default=1, help="after each change")
    parser.add_argument("--cgroup", type=Path, help="other callers run in this one")
    args = parser.parse_args()
    runs = [(f"{args.top}/{case}{n}", case) for n in range(args.rounds) for case in CASES]
    for top, _ in runs:
        fill(args.here / top)
    (args.there / ".quorum/revision").read_text()
    print(*sorted({case for top, case in runs if not is_fresh(args, top, case)}))


if __name__ == "__main__":
    main()
