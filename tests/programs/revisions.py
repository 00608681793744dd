"""Scripts that replace a file, judged at every revision.

    revisions.py [--faults FAULT,...] [--all] SEED PROGRAMS DIRECTORY

It mounts a member of $QUORUMFS in DIRECTORY, which is on a local file system. puts.py has the
scripts. Each makes its calls in the tree and in a reference directory. At each revision of the
tree, the content is one that a writer has finished. The mode and the owner are ones that the
reference had together with that content. The old content may also have less than it had.

The faults are `kill` of the writer, `restart` of the member, `lock` by a stranger who stays for
the time of an idle commit, and `outage`, which takes the majority away. --all goes on after a
failure.
"""

import argparse
import os
import signal
import sys
import tempfile
from collections import Counter
from pathlib import Path
from random import Random

from members import Member, start_pair, wait_until
from puts import Put, State, state_of
from world import Difference

PUTS = 6  # of a program


class Faults:
    """What happens to the member while a script runs."""

    def __init__(self, members: list[Member], kinds: list[str]) -> None:
        self.members, self.kinds = members, kinds
        self.is_cut_off = False
        self.counts: Counter[str] = Counter()

    def restart(self, chance: Random) -> None:
        self.members[0].restart(chance.choice([signal.SIGHUP, signal.SIGKILL, signal.SIGKILL]))
        wait_until(self.members[0].can_write)

    def cut_off(self) -> None:
        os.kill(self.members[1].pid(), signal.SIGKILL)
        self.is_cut_off = True

    def mend(self) -> None:
        if self.is_cut_off:
            self.is_cut_off = False
            self.members[1].start()
            wait_until(self.members[0].can_write)


class Program:
    """Several scripts, one after the other, replace the file f of a new directory."""

    def __init__(self, seed: int, faults: Faults, directory: str) -> None:
        self.chance, self.faults, self.member = Random(seed), faults, faults.members[0]
        self.reference = Path(tempfile.mkdtemp(dir=directory))
        self.place = Path(self.member.tree, self.reference.name)
        self.log: list[str] = []
        self.has_lost = False  # a loss may still be reported

    def history(self, first: int) -> list[tuple[int, State | None]]:
        at = Path(self.member.tree, ".quorum/at")
        revisions = range(first + 1, self.member.revision() + 1)
        return [(r, state_of(at / str(r) / self.place.name / "f")) for r in revisions]

    def copy_to_reference(self, state: State | None) -> None:
        """After a loss the tree has an older state than the reference."""
        file = self.reference / "f"
        file.unlink(missing_ok=True)
        if state:
            file.write_bytes(state.content)
            os.chown(file, state.uid, state.gid)
            file.chmod(state.mode)

    def put(self, number: int) -> None:
        if self.chance.random() < 0.3:
            (self.place / "f").unlink(missing_ok=True)
        before, first = state_of(self.place / "f"), self.member.revision()
        self.copy_to_reference(before)
        self.log.append(f"-- f is {before}")
        put = Put(number, self.chance, (self.place, self.reference), self.log, self.has_lost)
        try:
            put.run(self.faults)
        finally:
            self.faults.mend()
            put.end()
        after = state_of(self.place / "f")  # this waits for what the script has left behind
        for revision, state in self.history(first):
            if state != before and not put.has_meant(state):
                raise Difference(f"no writer meant revision {revision}: {state}")
        put.judge_end(after)
        self.has_lost = put.may_lose or (self.has_lost and not put.is_whole)

    def judge(self) -> str | None:
        """Says what is wrong."""
        self.place.mkdir()
        try:
            for number in range(PUTS):
                self.put(number)
        except Difference as difference:
            return str(difference)
        return None


def judge(seeds: range, faults: Faults, directory: str, goes_on: bool) -> int:
    failures = 0
    for seed in seeds:
        with tempfile.TemporaryDirectory(dir=directory) as scratch:
            program = Program(seed, faults, scratch)
            wrong = program.judge()
        if wrong:
            print(f"seed {seed}:", *program.log, wrong, sep="\n", flush=True)
            failures += 1
        if failures and not goes_on:
            return 1
    log = (faults.members[0].data / "log").read_text().splitlines()
    errors = [line for line in log if "out of date" in line or "Assertion" in line]
    print(f"{len(seeds)} programs from seed {seeds[0]} on, {failures} failed", *errors, sep="\n")
    print(", ".join(f"{count} {kind}" for kind, count in sorted(faults.counts.items())))
    return 1 if failures or errors else 0


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--faults", default="kill,restart")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("seed", type=int)
    parser.add_argument("programs", type=int)
    parser.add_argument("directory")
    args = parser.parse_args()
    kinds = args.faults.split(",")
    os.umask(0o022)
    if "outage" in kinds:
        members = start_pair(args.directory, "--timeout", "3s")
    else:
        members = [Member(args.directory)]
        members[0].start()
    try:
        seeds = range(args.seed, args.seed + args.programs)
        return judge(seeds, Faults(members, kinds), args.directory, args.all)
    finally:
        for member in members:
            member.command("stop", member.tree)


if __name__ == "__main__":
    sys.exit(main())
