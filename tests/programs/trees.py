"""A new directory in the reference and on each machine, with watchers."""

from __future__ import annotations

import errno
import functools
import mmap
import os
import tempfile

from watchers import MASKS, Watcher, stale_watcher

OLD = b"the old content, which is long\n"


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


@functools.cache
def can_map(tree: str) -> bool:
    """Linux has shared mappings in a tree from 6.6 on."""
    with tempfile.NamedTemporaryFile(dir=tree, buffering=0) as file:
        file.write(OLD)
        try:
            mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ).close()
        except OSError as error:
            assert error.errno == errno.ENODEV, error
            return False
    return True


class Trial:
    def __init__(self, reference: str, trees: list[str], files: list[str]) -> None:
        """Each of `trees` is the same directory on another machine. `files` begin as OLD."""
        self.reference = tempfile.mkdtemp(dir=reference)
        self.places = [f"{tree}/{os.path.basename(self.reference)}" for tree in trees]
        self.can_map = can_map(trees[0])
        os.mkdir(self.places[0])
        for directory in self.reference, self.places[0]:
            for name in files:
                with open(f"{directory}/{name}", "wb") as file:
                    file.write(OLD)
        for place in self.places:
            catch_up(place)
        self.watchers = [Watcher(place, name) for place in self.places for name in MASKS]

    def __enter__(self) -> Trial:
        return self

    def __exit__(self, *exception: object) -> None:
        for watcher in self.watchers:
            os.close(watcher.fd)

    def settled(self) -> dict[str, bytes]:
        """The first machine's tree. A look at a file there waits for what its writers have left."""
        return tree_of(self.places[0])

    def differs_from(self, expected: dict[str, bytes]) -> str | None:
        """Says which machine or watcher does not end with these files."""
        for place in self.places:
            catch_up(place)
            if (seen := tree_of(place)) != expected:
                return f"{place}\n    seen     {seen}\n    expected {expected}".replace(
                    "\\x00", "."
                )
        if stale := stale_watcher(self.watchers, expected):
            return f"{stale.name} in {stale.directory}\n    has {stale.tree()}\n    not {expected}"
        return None
