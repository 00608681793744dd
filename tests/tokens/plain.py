"""plain.py TREE ROUNDS: follow --plain and rsync fill a directory each, which have to be equal."""

import contextlib
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

TREE, OURS, THEIRS = Path(sys.argv[1]), Path("ours"), Path("theirs")
RNG = random.Random(int(os.environ.get("QFS_SEED", "1")))
FOLLOW = [os.environ["QUORUMFS"], "follow", str(TREE), "ours", "--plain", "--once", "--state", "s"]


def names(top: Path) -> list[Path]:
    return [Path(d, name) for d, dirs, files in os.walk(top) for name in dirs + files]


def content(name: Path) -> object:
    return os.readlink(name) if name.is_symlink() else name.is_dir() or name.read_bytes()


def state(top: Path) -> dict[Path, tuple[int, object]]:
    return {name.relative_to(top): (name.lstat().st_mode, content(name)) for name in names(top)}


def change() -> None:
    directories = sorted(Path(directory) for directory, _, _ in os.walk(TREE))
    name = RNG.choice(directories) / RNG.choice(["a", "b", "c d", "e\nf", ".g"])
    kind = RNG.choice(["file", "file", "directory", "directory", "link", "mode", "none"])
    if kind == "mode":
        if name.exists():
            name.chmod(RNG.choice([0o500, 0o750, 0o775]))
        return
    shutil.rmtree(name, ignore_errors=True)
    name.unlink(missing_ok=True)
    if kind == "file":
        name.write_bytes(RNG.randbytes(RNG.choice([0, 5, 90000])))
    elif kind == "directory":
        name.mkdir()
    elif kind == "link":
        name.symlink_to(f"nowhere{RNG.randrange(3)}")


def interrupt(usual_s: float) -> None:
    """It dies between two renames, in its reload, or at any time. Each file stays whole."""
    whole = [state(OURS), state(TREE), state(THEIRS)]
    environment = dict(os.environ)
    if os.environ.get("QFS_FAILPOINTS") == "1":
        environment["QUORUMFS_FAILPOINTS"] = f"plain.rename=crash@{RNG.randrange(1, 5)}"
    with contextlib.suppress(subprocess.TimeoutExpired):
        limit_s = usual_s * RNG.uniform(0.3, 2)
        if any(name.name == "..back" for name in names(Path("s"))):
            limit_s += 1 - time.time() % 1  # the switch back waits for the next second
        subprocess.run([*FOLLOW, "--reload", "kill -9 $PPID"], env=environment, timeout=limit_s)
    for name, seen in state(OURS).items():
        is_file = seen[1] is not True and not name.name.startswith(".quorumfs-")
        assert not is_file or seen in [one.get(name) for one in whole], f"{name} is not whole"


def main() -> None:
    usual_s = 1.0
    for top in OURS, THEIRS:
        (top / "local").mkdir(parents=True)
        (top / "local/file").write_text("not of the tree")
    for number in range(int(sys.argv[2])):
        before = state(OURS)
        inodes = {name: (OURS / name).lstat().st_ino for name in before}
        for interruptions_left in reversed(range(RNG.choice([1, 1, 2, 3]) if number else 1)):
            for _ in range(RNG.randrange(1, 9)):
                change()
            # After a removal the follower would wait a second, and kills would meet it idle.
            (TREE / "last").write_text(f"{number} {interruptions_left}")
            if interruptions_left:
                interrupt(usual_s)
                inodes = {}
        began = time.monotonic()
        subprocess.run(FOLLOW, check=True)
        usual_s = time.monotonic() - began
        rsync = ["rsync", "-rlpc", "--delete", "--force", "--exclude=/local", f"{TREE}/", "theirs"]
        subprocess.run(rsync, check=True)
        after = state(OURS)
        assert after == state(THEIRS), f"round {number}: {set(after) ^ set(state(THEIRS))}"
        for name, inode in inodes.items():
            assert after.get(name) != before[name] or (OURS / name).lstat().st_ino == inode, name


main()
