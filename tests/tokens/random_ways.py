#!/usr/bin/env python3
"""Runs random commands of root, and prints their results, so that two ways in can be compared.

    random_ways.py MOUNT SOURCE SEED STEPS COMMAND...

COMMAND runs quorumfs by one way. The directory `app` of the tree is made anew. Revisions are
counted from then, so the same history prints the same.
"""
import collections
import json
import os
import random
import re
import shutil
import stat
import subprocess
import sys
from typing import Any

from random_trees import Tree, build, random_path, random_tree, read, scan, show

MOUNT, SOURCE = sys.argv[1:3]
COMMAND = sys.argv[5:]
VALUES = [b"1\n", b"other", bytes(8000), b"\xff" + bytes(8000)]  # programs may map the large ones
VARIES = {"time", "mtime", "pid", "uid", "user", "writer", "member", "token"}


def head() -> int:
    return int(re.findall(rb"\nrevision: (\d+)", read(f"{MOUNT}/.quorum/status"))[0])


def as_a_token_may_send(tree: Tree) -> Tree:
    """A token sends no owners and no setuid files, and stores nothing that everybody may write."""
    return {
        path: node._replace(mode=node.mode & ~(stat.S_ISUID | stat.S_IWOTH), uid=0, gid=0)
        for path, node in tree.items()
    }


def random_words(rng: random.Random, base: int) -> list[str]:
    tree = scan(f"{MOUNT}/app")
    name = random_path(rng, tree, 0.3)
    path, rev = f"app/{name}", str(rng.randint(base, head()))
    if rng.random() < 0.25:
        shutil.rmtree(SOURCE, ignore_errors=True)
        os.mkdir(SOURCE)
        is_dir = name not in tree or stat.S_ISDIR(tree[name].mode)
        build(f"{SOURCE}/new", as_a_token_may_send(random_tree(rng, is_dir, depth=1)))
        option = rng.choice(["", "", "-n", "--exclude a", "--max-delete 1"]).split()
        return ["publish", f"{SOURCE}/new", path, "--owner", "keep"] + option
    return rng.choice(
        [
            ["put", path],
            ["put", path],
            ["put", path, "--mode", "640"],
            ["put", path, "--if-revision", rng.choice(["0", rev])],
            ["rm", path],
            ["rm", "-r", path],
            ["rollback", path],
            ["rollback", rng.choice([path, "app"]), rev],
            ["rollback", "app", rev, "-n"],
            ["get", path],
            ["get", path, "--at", rev],
            ["ls", "-r", rng.choice([path, "app"])],
            ["diff", rev, rng.choice([path, "app"])],
        ]
    )


def comparable(value: Any, base: int, key: str = "") -> Any:
    if isinstance(value, dict):
        return {k: comparable(v, base, k) for k, v in value.items() if k not in VARIES}
    if isinstance(value, list):
        return [comparable(item, base) for item in value]
    is_revision = key.endswith("revision") or key in ("from", "to")
    return max(value - base, 0) if is_revision and isinstance(value, int) else value


def run(words: list[str], base: int, value: bytes = b"") -> int:
    done = subprocess.run(
        COMMAND + words + ["--json"], input=value, capture_output=True, timeout=120
    )
    print("status", done.returncode, "at revision", head() - base)
    for line in done.stdout.splitlines():
        print(str(comparable(json.loads(line), base))[:2000])
    return done.returncode


def main() -> None:
    rng, done = random.Random(sys.argv[3]), collections.Counter[str]()
    shutil.rmtree(f"{MOUNT}/app", ignore_errors=True)
    build(f"{MOUNT}/app", as_a_token_may_send(random_tree(rng)))
    base = head()
    for _ in range(int(sys.argv[4])):
        words = random_words(rng, base)
        print(
            "$",
            *[
                f"+{int(w) - base}" if w.isdigit() and w not in ("0", "1", "640") else w
                for w in words
            ],
        )
        done[words[0]] += run(words, base, rng.choice(VALUES)) == 0
        print(show(scan(f"{MOUNT}/app")))
    run(["get", "-r", "app"], base)  # with the version of each file
    assert len(+done) == 7, f"each of seven commands must have succeeded: {done}"


main()
