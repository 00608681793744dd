"""The file names that a tree with etcd's keys on has for keys. from-etcd.py and to-etcd.py use it.

A key is cut at each slash. A plain part is its own name; any other part gets the mark %%. Keys
without a leading slash are below @. store/state/keys/kv_name.c has the same rules for the daemon.
"""
import os
import re

Names = tuple[bytes, ...]  # of a path, from the root

VALUE = b".value"  # the file of a key that is also a directory
MARK = b"%%"
BARE = b"@"
NAME_MAX = 255
KEY_MAX = 16 << 10


def keys_are_on(directory: bytes) -> bool:
    """Whether it is the root of a tree with keys on: of today, of a revision or of a transaction."""
    path = os.path.realpath(directory)
    root = re.sub(rb"/\.quorum/(at/[^/]+|txn/[^/]+/tree)$", b"", path)
    try:
        with open(root + b"/.quorum/config/etcd-keys", "rb") as setting:
            return setting.read().strip() == b"on"
    except (FileNotFoundError, NotADirectoryError):
        return False


def is_plain(part: bytes) -> bool:
    odd = b"\0" in part or part.startswith((b".", MARK)) or part.endswith(b"~")
    return 0 < len(part) <= NAME_MAX and not odd


def marked(part: bytes) -> list[bytes]:
    """A long part gets several names. Each but the last ends in a lone %."""
    names = [MARK]
    for unit in re.findall(rb"(?s).", part):
        text = b"%%%02X" % ord(unit) if unit in b"\0%~" else unit
        if len(names[-1] + text) >= NAME_MAX:
            names[-1:] = names[-1] + b"%", MARK
        names[-1] += text
    return names


def names_of(key: bytes) -> Names:
    """If the last name is a directory in the tree, the key's file is VALUE in it."""
    names = [] if key.startswith(b"/") else [BARE]
    for part in key.removeprefix(b"/").split(b"/"):
        names += [part] if is_plain(part) and (names or part != BARE) else marked(part)
    return tuple(names)


def key_of(names: Names) -> bytes | None:
    """The key of a regular file, or None if no key leads to it."""
    if names[-1] == VALUE:
        names = names[:-1]
    key, below = (b"", names[1:]) if names[:1] == (BARE,) else (b"/", names)
    for name in below:
        text = name.removeprefix(MARK)
        if text == name:
            key += name + b"/"
            continue
        key += re.sub(rb"%(00|25|7E)?", lambda m: bytes.fromhex((m[1] or b"").decode()), text)
        key += b"" if text.endswith(b"%") else b"/"
    key = key[:-1]
    return key if 0 < len(key) <= KEY_MAX and names_of(key) == names else None
