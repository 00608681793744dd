#!/usr/bin/python3
"""round_trips.py COMMAND...: prints how often the command has had to wait for the other side.

That is once for each connection, and once for each answer that follows something it has sent."""

import itertools
import os
import subprocess
import sys
import tempfile

with tempfile.NamedTemporaryFile("r") as trace:
    subprocess.run(
        ["strace", "-o", trace.name, "-e", "trace=connect,sendto,recvfrom", *sys.argv[1:]],
        env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"},  # that does not work under strace
        stdout=subprocess.DEVNULL,
        check=True,
    )
    calls = [line.split("(")[0] for line in trace if "AF_UNIX" not in line]
answers = sum(pair == ("sendto", "recvfrom") for pair in itertools.pairwise(calls))
print(calls.count("connect") + answers)
