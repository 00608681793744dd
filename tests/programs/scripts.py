"""Random shell scripts without locks, in the tree and in a reference directory.

    scripts.py SEED SCRIPTS REFERENCE TREE...

REFERENCE is a directory on a tmpfs. Each TREE is the same directory on another machine. A script
runs in the first one, by dash, bash or busybox. Its commands take turns, so each tree must end as
the reference does. Watchers in each tree must end with the final contents, too.

The manual makes one exception: a writer that is killed leaves the old content.
"""

import os
import subprocess
import sys
import tempfile
from random import Random

from watchers import MASKS, PATIENCE_S, Watcher, serve, stale_watcher

SHELLS = [["dash"], ["bash"], ["busybox", "sh"]]
FILES = ["a", "b"]
LINES = 6
KILLED = "killed"  # the file of writers that are killed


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
                f"rm -f {file}",
                self.killed_writer(),
            ]
        )

    def killed_writer(self) -> str:
        """Its child writes on after its death. `cat` waits for the end of that child."""
        child = "(while kill -0 $$; do :; done; echo rest >&3) &"
        to = self.chance.choice([">", ">>"])
        writer = f"exec 3{to}{KILLED}; echo half >&3; {child} kill -9 $$"
        return f"{{ sh -c '{writer}' || :; }} 2>/dev/null | cat"


def tree_of(directory: str) -> dict[str, bytes]:
    tree = {}
    for name in os.listdir(directory):
        with open(f"{directory}/{name}", "rb") as file:
            tree[name] = file.read()
    return tree


def catch_up(place: str) -> None:
    """A reader may lag. After a look at the revision it shows all that was committed."""
    while not os.path.exists(f"{place}/.quorum") and place != "/":
        place = os.path.dirname(place)
    with open(f"{place}/.quorum/revision") as file:
        file.read()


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
    expected_in = tempfile.mkdtemp(dir=reference)
    places = [f"{tree}/{os.path.basename(expected_in)}" for tree in trees]
    os.mkdir(places[0])
    for directory in expected_in, places[0]:
        for name in FILES[0], KILLED:
            with open(f"{directory}/{name}", "w") as file:
                file.write("the old content, which is long\n")
    old = tree_of(expected_in)[KILLED]
    for place in places:
        catch_up(place)
    watchers = [Watcher(place, name) for place in places for name in MASKS]
    try:
        if complaint := run(script, expected_in, []) + run(script, places[0], watchers):
            return complaint
        expected = {**tree_of(expected_in), KILLED: old}
        for place in places:
            catch_up(place)
            if (seen := tree_of(place)) != expected:
                return f"{place}\n    seen     {seen}\n    expected {expected}"
        if stale := stale_watcher(watchers, expected):
            return f"{stale.name} in {stale.directory}\n    has {stale.tree()}\n    not {expected}"
        return None
    finally:
        for watcher in watchers:
            os.close(watcher.fd)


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
