#!/usr/bin/python3
"""Runs shell work on quorumfs, GlusterFS and a local disk by turns, and prints Markdown tables."""

import argparse
import contextlib
import fnmatch
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Callable, NamedTuple

sys.dont_write_bytecode = True
import gluster
import zones
from clusters import Failure, Mount
from compare import Figures, first_line, hardware
from disk import cpu_ns
from shell_jobs import JOBS, TRIALS, Job, fresh_reads, make_source, sends_event, shell

FOLDER = "QFS_BENCH_FOLDER"  # is set for the process that has namespaces of its own
FILES = {"zones": 25, "fast": 200}
PAUSE_SECONDS = 0.1  # around a job: a server does what it has put off
CHECK_SECONDS = 10  # another mount of GlusterFS may show old data for a while
METRICS = {"commits": "commit_duration_seconds_count", "barriers": "barriers_total"}


class System(NamedTuple):
    name: str
    here: Path  # the mount on which the work is done
    there: Path  # that of another machine
    pids: Callable[[], list[int]]
    disks: list[zones.Disk]

    def new_directory(self, name: str) -> tuple[Path, Path]:
        (self.here / name).mkdir(parents=True)
        return self.here / name, self.there / name

    def counters(self) -> Figures:
        figures = {"cpu": sum(map(cpu_ns, self.pids())) / 1e6}
        if (self.here / ".quorum").exists():
            text = (self.here / ".quorum/metrics").read_text()
            for name, metric in METRICS.items():
                figures[name] = float(text.split(f"\nquorumfs_{metric} ")[1].split()[0])
        return figures


def start_quorumfs(
    options: argparse.Namespace, stack: contextlib.ExitStack, name: str, program: Path
) -> System:
    cluster = Mount(str(program), Path.cwd() / name, 3)
    stack.callback(cluster.remove)
    disks = zones.spread(cluster, options.build) if options.profile == "zones" else []
    cluster.start()
    leader = cluster.leader_and_follower()[0]
    here, there = (cluster.mount(member) for member in cluster.members if member != leader)
    return System(name, here, there, lambda: [p.pid for p in cluster.processes.values()], disks)


def start_gluster(options: argparse.Namespace, stack: contextlib.ExitStack) -> System:
    cluster = gluster.Gluster("glusterfs", Path.cwd() / "gluster", 3)
    stack.callback(cluster.remove)
    disks = zones.spread(cluster, options.build) if options.profile == "zones" else []
    cluster.start()
    return System("GlusterFS", cluster.mount(0), cluster.mount(1), gluster.pids, disks)


def start_local(options: argparse.Namespace, stack: contextlib.ExitStack) -> System:
    folder = Path.cwd() / "local"
    disks = [zones.Disk(stack, options.build, folder)] if options.profile == "zones" else []
    folder.mkdir(exist_ok=True)
    name = first_line("findmnt", "--noheadings", "--output=FSTYPE", "--target", folder)
    return System(name, folder, folder, lambda: [], disks)


def start_systems(options: argparse.Namespace, stack: contextlib.ExitStack) -> list[System]:
    """The first two are those of the ratios."""
    zones.run("ip", "link", "set", "lo", "up")
    if options.profile == "zones":
        zones.start_network(stack, options.build)
    else:  # GlusterFS refuses a brick at 127.0.0.1
        zones.run("ip", "address", "add", zones.NEAR, "dev", "lo")
    systems = [
        start_quorumfs(options, stack, "quorumfs", options.build / "fs/quorumfs"),
        start_gluster(options, stack),
        start_local(options, stack),
    ]
    if options.other:
        systems.append(start_quorumfs(options, stack, "other", options.other))
    return systems


def check(job: Job, variables: dict[str, str]) -> None:
    deadline = time.monotonic() + CHECK_SECONDS
    while True:
        try:
            return shell(job.check, **variables)
        except Failure:
            if time.monotonic() > deadline:
                raise
            time.sleep(PAUSE_SECONDS)


def measure(system: System, job: Job, turn: int, files: int) -> Figures:
    """The figures are for one file."""
    here, there = system.new_directory(f"job{JOBS.index(job)}-{turn}/work")
    variables = {"HERE": str(here), "THERE": str(there), "FILES": str(files)}
    shell(job.prepare, **variables)
    # Otherwise a system that flushes would wait for what the one before it has left unwritten.
    for folder in [disk.folder for disk in system.disks] or [Path.cwd()]:
        zones.run("sync", "--file-system", folder)
    time.sleep(PAUSE_SECONDS)
    before, start = system.counters(), time.monotonic()
    shell(job.work, **variables)
    figures = {"ms": (time.monotonic() - start) * 1000}
    time.sleep(PAUSE_SECONDS)
    figures |= {name: value - before[name] for name, value in system.counters().items()}
    check(job, variables)
    return {name: value / files for name, value in figures.items()}


def print_row(*cells: str) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def print_head(*cells: str) -> None:
    print()
    print_row(*cells)
    print_row(*["---"] * len(cells))


def print_job(options: argparse.Namespace, systems: list[System], job: Job) -> None:
    runs: dict[str, list[Figures]] = {system.name: [] for system in systems}
    for turn in range(options.runs):
        for system in reversed(systems) if turn % 2 else systems:
            runs[system.name].append(measure(system, job, turn, options.files))
    medians = [
        {name: statistics.median(run[name] for run in each) for name in each[0]}
        for each in runs.values()
    ]
    ours, theirs = medians[:2]
    figures = [each["ms"] for each in medians]
    figures += [ours[name] / theirs[name] for name in ("ms", "cpu")]
    figures += [ours[name] for name in METRICS]
    print_row(job.name, *(f"{figure:.2f}" for figure in figures))


def try_flushes(system: System) -> str:
    """A journal also flushes by its timer, so a few flushes do not count as a yes."""
    if not system.disks:
        return "needs the profile zones"
    here, _ = system.new_directory("flushes")
    traffic = zones.Traffic(system.disks)
    for i in range(TRIALS):
        (here / "file").write_text(f"{i}\n")
    flushes = traffic.mean("flushes")
    return f"{'yes' if flushes > TRIALS / 2 else 'no'}: {flushes:.0f} for {TRIALS} closes"


def try_reads(system: System) -> str:
    here, there = system.new_directory("reads")
    fresh = fresh_reads(here / "file", there / "file")
    return f"{'yes' if fresh == TRIALS else 'no'}: {fresh} of {TRIALS} reads"


def try_events(system: System) -> str:
    return "yes" if sends_event(*system.new_directory("events")) else "no"


def print_guarantees(systems: list[System]) -> None:
    def remote(trial: Callable[[System], str]) -> list[str]:
        return [trial(each) if each.here != each.there else "" for each in systems]

    print_head("with default settings", *(system.name for system in systems))
    print_row("a close flushes the disks", *map(try_flushes, systems))
    print_row("another machine reads the new content at once", *remote(try_reads))
    print_row("another machine gets an inotify event", *remote(try_events))


def compare(options: argparse.Namespace) -> None:
    ours = first_line(options.build / "fs/quorumfs", "--version")
    theirs = first_line("glusterfs", "--version")
    print(f"{ours}; {theirs}; {os.cpu_count()} cores; {hardware(options)};")
    print(f"milliseconds for one of {options.files} files; medians of {options.runs} runs.")
    os.chdir(os.environ[FOLDER])
    os.umask(0o022)
    make_source(options.files)
    with contextlib.ExitStack() as stack:
        systems = start_systems(options, stack)
        names = [system.name for system in systems]
        print_head("job", *names, "ratio", "ratio of processor time", *METRICS)
        for job in JOBS:
            if any(fnmatch.fnmatch(job.name, pattern) for pattern in options.jobs):
                print_job(options, systems, job)
        print_guarantees(systems)


def check_needs(parser: argparse.ArgumentParser, options: argparse.Namespace) -> None:
    if os.geteuid() != 0:
        parser.error("GlusterFS and the namespaces need root")
    for program, package in ("glusterd", "glusterfs-server"), ("rsync", "rsync"), ("git", "git"):
        if not shutil.which(program):
            parser.error(f"there is no program {program!r}: install {package}")
    for program in "fs/quorumfs", "testbin/slowdisk", "tests/bench/slownet":
        if not (options.build / program).exists():
            parser.error(f"{options.build / program} is missing: build the preset `shipped`")
    if options.other and not shutil.which(options.other):
        parser.error(f"there is no program {options.other}")
    if not options.dir.is_dir():
        parser.error(f"{options.dir} is not a directory")
    for covered in gluster.COVERED:
        if options.dir.is_relative_to(covered):
            parser.error(f"the benchmark mounts over {covered}: give another --dir")


def parse_options() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    build = Path(__file__).resolve().parents[3] / "build/shipped"
    parser.add_argument("jobs", nargs="*", default=["*"], help="patterns for the names of jobs")
    parser.add_argument(
        "--profile",
        choices=FILES,
        default="zones",
        help="zones (default): slow disks and network; fast: the disk of --dir, and loopback",
    )
    parser.add_argument("--other", type=path, help="another quorumfs, for one more column")
    parser.add_argument("--build", type=path, default=build, help="a release build with tests")
    parser.add_argument("--dir", type=path, default="/var/tmp", help="on the disk to be used")
    parser.add_argument("--runs", type=int, default=3, help="of each system in each job")
    parser.add_argument("--files", type=int, help=f"of a job (default: {FILES})")
    options = parser.parse_args()
    names = [job.name for job in JOBS]
    for pattern in options.jobs:
        if not fnmatch.filter(names, pattern):
            parser.error(f"no job matches {pattern!r}; there are: {'; '.join(names)}")
    if options.files is None:
        options.files = FILES[options.profile]
    if options.runs < 1 or options.files < 1:
        parser.error("--runs and --files must be above 0")
    check_needs(parser, options)
    return options


def run_in_namespaces(options: argparse.Namespace) -> int:
    """Runs this program again. When that ends, the kernel ends all its processes and mounts."""
    apart = Path(__file__).resolve().parents[2] / "lib/apart.sh"
    unshare = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
    with tempfile.TemporaryDirectory("", "quorumfs-", options.dir) as folder:
        with subprocess.Popen(
            [*unshare, str(apart), sys.executable, *sys.argv],
            env={**os.environ, FOLDER: folder},
            stdin=subprocess.PIPE,
            start_new_session=True,
        ) as child:
            return child.wait()


def stop_with_parent() -> None:
    """The pipe is closed however the parent ends."""
    os.read(sys.stdin.fileno(), 1)
    os.kill(os.getpid(), signal.SIGTERM)


def exit_on_signals() -> None:
    def stop(received: int, _: object) -> None:
        for number in numbers:  # a second Ctrl-C must not interrupt the cleanup
            signal.signal(number, signal.SIG_IGN)
        sys.exit(128 + received)

    numbers = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
    for number in numbers:
        signal.signal(number, stop)


def main() -> None:
    options = parse_options()
    exit_on_signals()
    if os.getpid() != 1 or FOLDER not in os.environ:
        sys.exit(run_in_namespaces(options))
    threading.Thread(target=stop_with_parent, daemon=True).start()
    try:
        compare(options)
    except subprocess.CalledProcessError as error:
        sys.exit(f"shell.py: {error}\n{error.stderr}")
    except Failure as error:
        sys.exit(f"shell.py: {error}")


if __name__ == "__main__":
    main()
