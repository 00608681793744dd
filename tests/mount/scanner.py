"""scanner.py DIRECTORY FLAGS: a virus scanner that blocks each open in DIRECTORY, as ClamAV does.

It stats the file by its path, also from a second session, and refuses the name "virus". In the
folder FLAGS it makes the files "ready", "asked" and "opened". It waits before its open while
"hold-open" is there, and before its stat while "hold-stat" is.
"""

import ctypes
import os
import select
import struct
import subprocess
import sys
import time
from pathlib import Path

CLASS_CONTENT, MARK_ADD, OPEN_PERM, ON_CHILD, ALLOW, DENY = 4, 1, 0x10000, 0x8000000, 1, 2
EVENT = struct.Struct("IBBHQii")
flags = Path(sys.argv[2])


def hold(name: str) -> None:
    while (flags / name).exists():
        time.sleep(0.002)


libc = ctypes.CDLL(None, use_errno=True)
group = libc.fanotify_init(CLASS_CONTENT, os.O_RDONLY)
mask = ctypes.c_uint64(OPEN_PERM | ON_CHILD)
if group < 0 or libc.fanotify_mark(group, MARK_ADD, mask, -1, os.fsencode(sys.argv[1])):
    sys.exit(f"fanotify: {os.strerror(ctypes.get_errno())}")
(flags / "ready").touch()
while select.select([group], [], []):
    (flags / "asked").touch()
    hold("hold-open")
    fd = EVENT.unpack(os.read(group, EVENT.size))[5]
    (flags / "opened").touch()
    hold("hold-stat")
    path = os.readlink(f"/proc/self/fd/{fd}")
    if path.startswith(sys.argv[1]):  # the replayer uses a mount of its own
        os.stat(path)
        subprocess.run(["test", "-e", path], start_new_session=True, check=True)
    os.read(fd, 4096)
    os.write(group, struct.pack("iI", fd, DENY if path.endswith("/virus") else ALLOW))
    os.close(fd)
