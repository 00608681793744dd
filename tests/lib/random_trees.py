"""Small random trees with owners and modes, for the tests that run random commands on them."""
import os
import random
import stat
from typing import NamedTuple

NAMES = ["a", "b", "c"]
UIDS = [0, 1001, 1002, 1003]
GIDS = [0, 2001, 2002, 2003]
CONTENTS = [b"1\n", b"2\n", b"three\n"]


class Node(NamedTuple):
    mode: int  # with the type
    uid: int
    gid: int
    content: bytes

    def __repr__(self) -> str:
        return f"{stat.filemode(self.mode)} {self.uid}:{self.gid} {self.content[:8]!r}"


Tree = dict[str, Node]  # by path; a directory comes before its entries, and the top is "."


def random_mode(rng: random.Random, is_dir: bool) -> int:
    """Mostly open, so that commands get deep enough to meet the one closed name."""
    digits = [7] * 12 + [5, 5, 3, 1, 6, 0] if is_dir else [6] * 5 + [4, 4, 2, 0, 7]
    special = [0, 0, 0o1000, 0o1000, 0o2000, 0o3000] if is_dir else [0] * 10 + [0o4000]
    mode = rng.choice(special) | sum(rng.choice(digits) << shift for shift in (6, 3, 0))
    return mode | (stat.S_IFDIR if is_dir else stat.S_IFREG)


def random_tree(rng: random.Random, is_dir: bool = True, path: str = ".", depth: int = 0) -> Tree:
    content = b"" if is_dir else rng.choice(CONTENTS)
    tree = {path: Node(random_mode(rng, is_dir), rng.choice(UIDS), rng.choice(GIDS), content)}
    for name in NAMES:
        if is_dir and rng.random() < [0.9, 0.5, 0.4][depth]:
            has_more = rng.random() < [0.6, 0.25, 0][depth]
            tree |= random_tree(rng, has_more, os.path.normpath(f"{path}/{name}"), depth + 1)
    return tree


def random_path(rng: random.Random, tree: Tree, missing: float) -> str:
    """A path below the top. With that chance, names are added that may not exist."""
    path = rng.choice(sorted(tree))
    if path == "." or rng.random() < (missing if stat.S_ISDIR(tree[path].mode) else missing / 4):
        path = os.path.join(path, *rng.choices(NAMES + ["new"], k=rng.choice([1, 1, 2])))
    return os.path.normpath(path)


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def write(path: str, content: bytes) -> None:
    with open(path, "wb") as file:
        file.write(content)


def build(top: str, tree: Tree) -> None:
    for name, node in tree.items():
        path = os.path.normpath(f"{top}/{name}")
        if stat.S_ISDIR(node.mode):
            os.mkdir(path)
        else:
            write(path, node.content)
        os.chown(path, node.uid, node.gid)
        os.chmod(path, stat.S_IMODE(node.mode))


def scan(top: str, name: str = ".") -> Tree:
    path = os.path.normpath(f"{top}/{name}")
    st = os.lstat(path)
    is_dir = stat.S_ISDIR(st.st_mode)
    tree = {name: Node(st.st_mode, st.st_uid, st.st_gid, b"" if is_dir else read(path))}
    for entry in sorted(os.listdir(path)) if is_dir else []:
        tree |= scan(top, os.path.normpath(f"{name}/{entry}"))
    return tree


def show(tree: Tree) -> str:
    return "".join(f"  {path:12} {node}\n" for path, node in tree.items())
