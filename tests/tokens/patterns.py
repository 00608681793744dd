"""Publishes random trees with random patterns, and compares the result with git check-ignore.

patterns.py SEED ROUNDS DEST COMMAND...: COMMAND is publish. The tree is at $MOUNTPOINT.
"""

import os
import random
import shutil
import subprocess
import sys

Tree = dict[str, bool]  # whether each path is a directory
Contents = dict[str, str | None]  # None: a directory

MOUNT = os.environ["MOUNTPOINT"]
NAMES = ["a", "b", "ab", "a.key", "b ", "!a", "[a]", "é", "-", "*"]
PIECES = r"a b ab * * *.key ? ?? a* *b **.key [ab] [!a] [^a]* [b-a] []-a] [a-] [[:alpha:]]*".split()
PIECES += ["**"] * 6 + ["***", r"\*", r"\!a", r"\[a]", "b\\ ", "é"]
FAULTY = [".", "", "[a", "a\\", "[[:word:]]", "a**", "[a/b]"]


def random_tree(rng: random.Random, top: str = "", depth: int = 3) -> Tree:
    tree = {}
    for name in rng.sample(NAMES[:4], 2) + rng.sample(NAMES[4:], 1):
        tree[top + name] = depth > 1 and rng.random() < 0.5
        if tree[top + name]:
            tree |= random_tree(rng, f"{top}{name}/", depth - 1)
    return tree


def random_pattern(rng: random.Random, is_first: bool) -> tuple[str, bool]:
    names = rng.choices(PIECES, k=rng.choice([1, 1, 2, 2, 3]))
    is_faulty = rng.random() < 0.05
    if is_faulty:
        names[rng.randrange(len(names))] = rng.choice(FAULTY)
    before = rng.choice(["", "" if is_first else "!"]) + rng.choice(["", "", "/"])
    after = rng.choice(["", "", "/"]) + rng.choice(["", "", "", " ", "\r", "  \r"])
    return before + "/".join(names) + after, is_faulty


def make(top: str, tree: Tree, content: str) -> None:
    shutil.rmtree(top, ignore_errors=True)
    os.mkdir(top)
    for path, is_dir in tree.items():
        if is_dir:
            os.mkdir(f"{top}/{path}")
        else:
            with open(f"{top}/{path}", "w") as file:
                file.write(content)


def read(top: str) -> Contents:
    found: Contents = {}
    for directory, directories, files in os.walk(top):
        found |= {os.path.relpath(f"{directory}/{name}", top): None for name in directories}
        for name in files:
            with open(f"{directory}/{name}") as file:
                found[os.path.relpath(file.name, top)] = file.read()
    return found


def ignored_by_git(top: str, tree: Tree) -> set[str]:
    command = ["git", "--git-dir=../git", "--work-tree=.", "-c", "core.excludesFile=/dev/null"]
    command += ["check-ignore", "--no-index", "--stdin", "-z"]
    paths = "".join(f"{path}\0" for path in tree)
    done = subprocess.run(command, cwd=top, input=paths, stdout=subprocess.PIPE, text=True)
    assert done.returncode in (0, 1)
    return set(done.stdout.split("\0")[:-1])


def expect(new: Tree, old: Tree) -> Contents | None:
    """What DEST has afterwards. None: an excluded name is in the way of one of another type."""
    copied = set(new) - ignored_by_git("src", new)
    spared = ignored_by_git("old", old)
    kept = {path for path in old if any(f"{x}/".startswith(f"{path}/") for x in spared)}
    if any(new[path] != old[path] for path in copied & kept):
        return None
    result = {path: None if old[path] else "old" for path in kept}
    return result | {path: None if new[path] else "new" for path in copied}


def main() -> None:
    seed, rounds, dest, *publish = sys.argv[1:]
    rng = random.Random(seed)
    subprocess.run(["git", "init", "-q", "--bare", "--template=", "git"], check=True)
    os.makedirs("git/info", exist_ok=True)
    for _ in range(int(rounds)):
        new, old = random_tree(rng), random_tree(rng)
        patterns, faults = zip(*(random_pattern(rng, i == 0) for i in range(rng.randint(1, 3))))
        with open("git/info/exclude", "w") as file:
            file.writelines(f"{pattern}\n" for pattern in patterns)
        make("src", new, "new")
        make("old", old, "old")
        subprocess.run([*publish, "old", dest], check=True, stdout=subprocess.DEVNULL)
        options = ["--max-delete=99", *(f"--exclude={pattern}" for pattern in patterns)]
        done = subprocess.run([*publish, "src", dest, *options], capture_output=True, text=True)
        wanted = expect(new, old)
        if done.returncode == 2 and any(faults):
            wanted = read("old")
        else:
            assert done.returncode == (wanted is None), (seed, patterns, done.stderr)
        wanted = read("old") if wanted is None else wanted
        differences = set(read(f"{MOUNT}/{dest}").items()) ^ set(wanted.items())
        assert not differences, (seed, patterns, differences)


main()
