#!/usr/bin/python3
"""full_history.py QUORUMFS ETCDLOAD [PART...]: what a full history costs, at two sizes.

The parts are releases, siblings, compaction and watchers. Costs are the least of two runs, in ms
of processor time of the command and the daemon together. Run it by tests/lib/alone.sh, since its
ports are fixed, and with TMPDIR on a tmpfs."""

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from processor import daemon_ms, least_ms, status

QUORUMFS, ETCDLOAD = os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2])
API = "127.0.0.1:2379"
Table = dict[str, str]


def succeeds(arguments: str) -> bool:
    return not subprocess.run([QUORUMFS, *arguments.split()], capture_output=True).returncode


def run(arguments: str) -> str:
    return subprocess.check_output(
        [QUORUMFS, *arguments.split()], text=True, stderr=subprocess.PIPE
    )


@contextlib.contextmanager
def member() -> Iterator[None]:
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
        run("init data --closed yes --listen 127.0.0.1:7500")
        subprocess.run([QUORUMFS, "mount", "data", "m", "--etcd", f"http://{API}"], check=True)
        try:
            yield
        finally:
            run("stop ./m")


def backlog() -> int:
    lines = Path("m/.quorum/metrics").read_text().splitlines()
    return sum(int(x.split()[1]) for x in lines if x.startswith("quorumfs_compaction_backlog"))


def write_source(files: int, text: str) -> None:
    os.makedirs("src", exist_ok=True)
    for i in range(files):
        Path(f"src/{i}").write_text(f"{text} {i}\n")


# ---- Questions about conf, before the history is full and afterwards ----


def fill_history(retain_mb: int) -> None:
    last = status("revision")
    Path("m/.quorum/config/retain").write_text(f"bytes:{retain_mb}M")
    while status("compacted") <= last:
        Path("m/busy").write_bytes(os.urandom(1 << 20))
    while backlog():
        time.sleep(0.1)


def slowest_write_ms(arguments: str) -> float:
    slowest = 0.0
    with subprocess.Popen([QUORUMFS, *arguments.split()], stdout=subprocess.DEVNULL) as command:
        while not slowest or command.poll() is None:
            began = time.monotonic()
            Path("m/busy").write_bytes(os.urandom(1 << 20))
            slowest = max(slowest, time.monotonic() - began)
    return 1000 * slowest


def ask(before: int, retain_mb: int) -> Table:
    questions = {
        "log -n 1": "log -n 1 ./m/conf",
        "diff REV": f"diff {before} ./m/conf",
        "rollback -n": "rollback -n ./m/conf",
        "log": "log ./m/conf",
    }
    condition = f"publish src ./m/conf -n --if-revision {status('revision')}"
    without = {name: least_ms([QUORUMFS, *q.split()], 2) for name, q in questions.items()}
    fill_history(retain_mb)
    table = {}
    for name, question in questions.items():
        ms = least_ms([QUORUMFS, *question.split()], 2)
        table[name] = f"{without[name]:.0f}, full {ms:.0f}: {ms / without[name]:.1f} times"
    lines = run("log --json ./m/conf").splitlines()
    Path("src/0").write_text("next")
    return table | {
        "revisions in the full log": str(len(lines)),
        "publish --if-revision": "works" if succeeds(condition) else "fails",
        "slowest write beside log -n 1": f"{slowest_write_ms(questions['log -n 1']):.0f}, elapsed",
    }


def releases(size: int) -> Table:
    """A directory is deployed 20 times: beside the old one, which then goes."""
    write_source(750 * size, "release")
    for release in range(20):
        Path("src/0").write_text(str(release))
        run("publish src ./m/next")
        before = status("revision")
        transaction = Path("m/.quorum/txn/switch")
        transaction.mkdir()
        if release:
            (transaction / "tree/conf").rename(transaction / "tree/old")
        (transaction / "tree/next").rename(transaction / "tree/conf")
        (transaction / "commit").write_text("\n")
        transaction.rmdir()
        if release:
            run("rm -r ./m/old")
    return ask(before, 120 * size)


def siblings(size: int) -> Table:
    """A large directory stays, and each of 20 publishes changes one of its files."""
    write_source(750 * size, "first")
    for release in range(20):
        before = status("revision")
        Path("src/0").write_text(str(release))
        run("publish src ./m/conf")
    return ask(before, 10 * size)


# ---- Steady writers ----


def compaction(size: int) -> Table:
    """64 clients of etcd's API put for 12 s."""
    Path("m/.quorum/config/retain").write_text(f"bytes:{800 * size}K")
    load = [ETCDLOAD, "put", "-n", "64", "-k", str(100 * size), "-d", "13", API]
    sizes, backlogs = [], []
    with subprocess.Popen(load, stdout=subprocess.DEVNULL):
        for _ in range(6):
            time.sleep(2)
            sizes.append(sum(f.stat().st_size for f in Path("data").glob("state-*.db")) >> 20)
            backlogs.append(backlog())
    return {
        "database in M, every 2 s": " ".join(map(str, sizes)),
        "largest backlog, of all revisions": f"{max(backlogs)} of {status('revision')}",
    }


# ---- Watchers of a quiet path ----


def packets() -> int:
    return int(Path("/proc/net/dev").read_text().split("lo:")[1].split()[1])


def rates(writes: int) -> str:
    began, used, sent = time.monotonic(), daemon_ms(), packets()
    while (seconds := time.monotonic() - began) < 4:
        if writes:
            Path("m/elsewhere").write_text(str(seconds))
        time.sleep(1 / (writes or 1))
    return f"{(packets() - sent) / seconds:.0f} packets, {(daemon_ms() - used) / seconds:.0f} ms"


def watchers(size: int) -> Table:
    """20 or 200 of watch --latest; packets and the daemon's time are those of a second."""
    table = {}
    Path("m/quiet").mkdir()
    for right in "read", "history":
        run(f"token create {right} --{right} quiet -o {right} --mount m")
        watch = [QUORUMFS, "watch", "--latest", "quiet", "--token-file", right, "--", "echo"]
        with contextlib.ExitStack() as stack:
            for _ in range(20 * size):
                watcher = stack.enter_context(subprocess.Popen(watch, stdout=subprocess.PIPE))
                stack.callback(watcher.terminate)
                assert watcher.stdout
                watcher.stdout.readline()
            table[f"--{right}, idle tree"] = rates(0)
            table[f"--{right}, 20 writes elsewhere"] = rates(20)
    return table


def measure(part: Callable[[int], Table], size: int) -> Table:
    with member():
        return part(size)


for chosen in releases, siblings, compaction, watchers:
    if chosen.__name__ in sys.argv[3:] or not sys.argv[3:]:
        usual, tenfold = measure(chosen, 1), measure(chosen, 10)
        print(f"{chosen.__doc__}\n{'':36}{'usual':32}tenfold")
        for row, figure in usual.items():
            print(f"{row:36}{figure:32}{tenfold[row]}", flush=True)
