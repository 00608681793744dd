#!/usr/bin/env python3
"""symbols.py ROOT BUILD: no source uses a function or variable of a later folder.

The file `order` beside this one lists the folders. The uses come from the object files of BUILD,
so tables of functions count too.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Iterator

# Each member must get the same results from an entry of the log.
DETERMINISTIC = "store/state/"
OUTSIDE_WORLD = r"clock.*|time|gettimeofday|.*random.*|[sdl]?rand(48|_r)?|(secure_)?getenv|environ"


def read_order() -> dict[str, int]:
    lines = Path(__file__).with_name("order").read_text().splitlines()
    return {name: rank for rank, line in enumerate(lines) for name in line.split("#")[0].split()}


def sources_by_object(root: str, build: str) -> dict[str, str]:
    sources = {}
    for entry in json.loads(Path(build, "compile_commands.json").read_text()):
        words, source = shlex.split(entry["command"]), os.path.relpath(entry["file"], root)
        target = words[words.index("-o") + 1]
        if source.startswith(("fs/", "replica/", "store/")):
            sources[os.path.join(entry["directory"], target)] = source
    return {path: s for path, s in sources.items() if not path.startswith(f"{build}/tests/")}


def faults(sources: dict[str, str], order: dict[str, int]) -> Iterator[str]:
    ranks = {s: order.get(s, order.get(os.path.dirname(s) + "/", -1)) for s in sources.values()}
    yield from (f"{s} has no place in tests/lint/order" for s in ranks if ranks[s] < 0)
    homes, uses = {}, []
    for line in subprocess.check_output(["nm", "-gAP", *sources], text=True).splitlines():
        path, rest = line.rsplit(": ", 1)
        symbol, kind = rest.split()[:2]
        if kind == "U":
            uses.append((sources[path], symbol))
        else:
            homes[symbol] = sources[path]
    for source, symbol in uses:
        if symbol in homes and ranks[homes[symbol]] > ranks[source] >= 0:
            yield f"{source} uses {symbol} of {homes[symbol]}, which comes later"
        if source.startswith(DETERMINISTIC) and re.fullmatch(OUTSIDE_WORLD, symbol):
            yield f"{source} uses {symbol}, whose result differs between members"


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit("\n".join(faults(sources_by_object(*sys.argv[1:]), read_order())) or 0)
