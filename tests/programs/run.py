"""Random programs of two to four processes, in the tree and in a reference directory.

    run.py [--without STEP,...] SEED PROGRAMS REFERENCE TREE...

REFERENCE is a directory on a tmpfs. Each TREE is the same directory on another member. Processes
that keep to their locks must get the results of the reference. For files without locks the
reference makes the edits only when the manual says that they are committed. A program that fails
is shrunk, and printed. steps.py has what programs do.
"""

import argparse
import fcntl
import sys
import tempfile
from random import Random
from typing import NamedTuple

import steps
from world import Difference, World

STEPS = 150
SHRINK_TRIES = 200


class Move(NamedTuple):
    step: steps.Step
    process: int
    seed: int


class Program(NamedTuple):
    processes: int
    sessions: bool
    moves: list[Move]


class Failure(NamedTuple):
    moves: list[Move]  # as far as it came
    report: str


def make_program(seed: int, without: list[str]) -> Program:
    chance = Random(seed)
    kinds = [step for step in steps.WEIGHTS if step.__name__ not in without]
    chosen = chance.choices(kinds, [steps.WEIGHTS[step] for step in kinds], k=STEPS)
    moves = [Move(step, chance.randrange(12), chance.randrange(10**9)) for step in chosen]
    return Program(chance.randint(2, 4), chance.random() < 0.6, moves)


def run(program: Program, trees: list[str], reference: str) -> Failure | None:
    world = World(trees, reference, program.processes, program.sessions)
    done = 0
    try:
        for done, move in enumerate(program.moves, 1):
            process = world.processes[move.process % len(world.processes)]
            move.step(world, process, Random(move.seed))
        steps.finish(world)
        return None
    except Difference as difference:
        return Failure(program.moves[:done], "\n".join([*world.log[:-1], str(difference)]))
    finally:
        world.end()


def shrink(program: Program, failure: Failure, trees: list[str], reference: str) -> Failure:
    """Leaves out ever smaller runs of moves, as long as what is left fails."""
    length, tries = len(failure.moves) // 2, 0
    while length and "no answer" not in failure.report:
        start, before = 0, len(failure.moves)
        while start < len(failure.moves) and (tries := tries + 1) <= SHRINK_TRIES:
            moves = failure.moves[:start] + failure.moves[start + length :]
            if smaller := run(program._replace(moves=moves), trees, reference):
                failure = smaller
            else:
                start += length
        length = length // 2 or int(len(failure.moves) < before)
    return failure


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--without", default="")
    parser.add_argument("seed", type=int)
    parser.add_argument("programs", type=int)
    parser.add_argument("reference")
    parser.add_argument("trees", nargs="+")
    args = parser.parse_args()
    for tree in args.trees:  # the manual's exception "The first fcntl lock of a mount"
        with tempfile.NamedTemporaryFile(dir=tree) as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
    for seed in range(args.seed, args.seed + args.programs):
        program = make_program(seed, args.without.split(","))
        if failure := run(program, args.trees, args.reference):
            failure = shrink(program, failure, args.trees, args.reference)
            sessions = "each in a session of its own" if program.sessions else "in one session"
            print(f"seed {seed}: {program.processes} processes, {sessions}")
            print("A process is a letter and its member.", failure.report, sep="\n")
            return 1
    print(f"{args.programs} programs from seed {args.seed} on")
    return 0


if __name__ == "__main__":
    sys.exit(main())
