"""soak.py ROUNDS MEMBER READER SERVER PID...: works on two mounts and an API server, and watches memory.

It prints the anonymous memory of each process after each round. It fails if one of them grows by
over 16 bytes a call in most rounds of the second half. So a table may double once.
"""

import base64
import fcntl
import json
import os
import re
import statistics
import sys
import urllib.request
from pathlib import Path
from typing import Any

STEPS = 250  # in a round
CALLS = 10  # in a step

rounds = int(sys.argv[1])
mounts = [Path(name) for name in sys.argv[2:4]]
server = sys.argv[4]
pids = sys.argv[5:]
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(path: str, **body: Any) -> Any:
    with opener.open(f"http://{server}/v3/{path}", json.dumps(body).encode()) as answer:
        return json.load(answer)


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def step(number: int) -> None:
    mount = mounts[number % 2]
    new, kept = mount / f"new{number}", mount / f"kept{number % 100}"
    new.write_bytes(os.urandom(3000))
    new.rename(kept)
    with kept.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert len(file.read()) == 3000
    key = encoded(b"/key%d" % number)
    lease = call("lease/grant", TTL=600)["ID"]
    call("kv/put", key=key, value=encoded(os.urandom(500)), lease=lease)
    assert call("kv/range", key=key)["count"] == "1"
    call("lease/revoke", ID=lease)


def anonymous_kib(pid: str) -> int:
    found = re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    assert found
    return int(found[1])


sizes = []
for turn in range(rounds):
    for i in range(STEPS):
        step(turn * STEPS + i)
    sizes.append([anonymous_kib(pid) for pid in pids])
    print(f"# KiB after round {turn + 1}: {sizes[-1]}", flush=True)
for column, pid in enumerate(pids):
    growth = [after[column] - before[column] for before, after in zip(sizes, sizes[1:])]
    usual_kib = statistics.median_low(growth[len(growth) // 2 :])
    assert usual_kib * 1024 <= STEPS * CALLS * 16, f"process {pid} grows by {growth} KiB a round"
