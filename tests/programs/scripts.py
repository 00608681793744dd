"""Random shell scripts, in the tree and in a reference directory.

    scripts.py SEED SCRIPTS REFERENCE TREE...

REFERENCE is a directory on a tmpfs. Each TREE is the same directory on another machine. A script
runs in the first one, by dash, bash or busybox. Its commands take turns, so each tree must end as
the reference does. Watchers in each tree must end with the final contents, too.

The manual makes one exception: a writer that is killed leaves the old content, unless it appends.
"""

import subprocess
import sys
from random import Random

from trees import OLD, Trial, tree_of
from watchers import PATIENCE_S, Watcher, serve

SHELLS = [["dash"], ["bash"], ["busybox", "sh"]]
FILES = ["a", "b"]
LINES = 6
KILLED = "killed"  # the file of killed writers that replace its content
LOCK = "lock"
CHECKED = "checked"  # what checkers and the next holders of the lock have read


class Script:
    def __init__(self, seed: int) -> None:
        self.chance = Random(seed)
        self.words = 0
        self.shell = self.chance.choice(SHELLS)
        self.lines = [self.line() for _ in range(LINES)]

    def word(self) -> str:
        """A text that no other command writes."""
        self.words += 1
        return f"w{self.words}" + "x" * self.chance.randrange(8)

    def step(self, file: str, depth: int) -> str:
        """A command whose output goes to `file`, and which may open that file again."""
        word = self.word()
        again = self.chance.choice([file, "/dev/stdout"])
        steps = [
            f"echo {word}",
            f"/bin/echo {word}",
            f"echo {word} | cat",
            f"echo {word} >{again}",
            f"echo {word} >>{again}",
            f"echo {word} | dd of={again} status=none",
            f"echo {word} | dd of={again} conv=notrunc bs=1 seek=2 status=none",
            f"echo {word} | tee -a {file} >/dev/null",
            f"truncate -s {self.chance.randrange(12)} {file}",
            f"sync {file}",
            f"echo {word}; cat {file} >>{CHECKED}",
            f"{{ /bin/echo {word} & wait; }}",
            ":",
        ]
        if depth:
            steps += [f"( {self.steps(file, 0)} )", f"sh -c '{self.steps(file, 0)}'"]
        return self.chance.choice(steps)

    def steps(self, file: str, depth: int = 1) -> str:
        return "; ".join(self.step(file, depth) for _ in range(self.chance.randint(1, 4)))

    def line(self) -> str:
        file, other = self.chance.sample(FILES, 2)
        to, to2 = (self.chance.choice([">", ">", ">>", "<>"]) for _ in range(2))
        turns = "; ".join(f"echo {self.word()} >&{self.chance.choice('34')}" for _ in range(4))
        return self.chance.choice(
            [
                f"{{ {self.steps(file)}; }} 1{to}{file}",
                f"( {self.steps(file)} ) 1{to}{file}",
                f"sh -c '{self.steps(file, 0)}; :' 1{to}{file}",
                f"{{ {self.steps(file)}; }} 1{to}{file} & wait",
                f"exec 3{to}{file} 4{to2}{file}; {turns}; exec 3>&- 4>&-",
                f"exec 3{to}{file}; echo {self.word()} >&3; mv {file} {other}; "
                f"echo {self.word()} >&3; exec 3>&-",
                f"exec 3{to}{file}; flock {LOCK} sh -c 'echo {self.word()} >&3'; "
                f"flock {LOCK} orphan cat {file} >>{CHECKED}; exec 3>&-",
                self.open_appender(file, other),
                f"rm -f {file}",
                self.killed_writer(),
            ]
        )

    def open_appender(self, file: str, other: str) -> str:
        """A stranger reads a log that is still open: after rotating it, or after a wait."""
        word = self.word()
        look = f"orphan mv {file} {other}; orphan cat {other} >>{CHECKED}"
        if self.chance.random() < 0.1:
            look = f"until orphan cat {file} | grep -q {word}; do sleep 0.1; done"
        return f": >>{file}; exec 3>>{file}; echo {word} >&3; {look}; exec 3>&-"

    def killed_writer(self) -> str:
        """Its child writes on after its death. `cat` waits for the end of that child."""
        child = "(while kill -0 $$; do :; done; echo rest >&3) &"
        to = self.chance.choice([f">{KILLED}", f">>{FILES[0]}"])
        writer = f"exec 3{to}; echo half >&3; {child} kill -9 $$"
        return f"{{ sh -c '{writer}' || :; }} 2>/dev/null | cat"


def run(script: Script, directory: str, watchers: list[Watcher]) -> str:
    """Returns what the script has complained of."""
    command = [*script.shell, "-c", "\n".join(script.lines)]
    with subprocess.Popen(
        command, cwd=directory, stderr=subprocess.PIPE, start_new_session=True
    ) as shell:
        assert shell.stderr
        while not serve(watchers, PATIENCE_S, shell.stderr.fileno()):
            pass
        return shell.stderr.read().decode()


def judge(script: Script, reference: str, trees: list[str]) -> str | None:
    """Says what is wrong."""
    with Trial(reference, trees, [FILES[0], KILLED, LOCK, CHECKED]) as trial:
        complaint = run(script, trial.reference, []) + run(script, trial.places[0], trial.watchers)
        return complaint or trial.differs_from({**tree_of(trial.reference), KILLED: OLD})


def main() -> int:
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    first, count = int(sys.argv[1]), int(sys.argv[2])
    for seed in range(first, first + count):
        script = Script(seed)
        if wrong := judge(script, sys.argv[3], sys.argv[4:]):
            print(f"seed {seed}, by {' '.join(script.shell)}:", *script.lines, wrong, sep="\n")
            return 1
    print(f"{count} scripts from seed {first} on")
    return 0


if __name__ == "__main__":
    sys.exit(main())
