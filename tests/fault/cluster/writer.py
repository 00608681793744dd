"""writer.py DIRECTORY: creates the files 1, 2, 3... until it is killed, at most 20 a second.

It prints the name of each acknowledged file, and the milliseconds since the one before it.
A file holds its name, padded with spaces so that it needs packets of the full size.
"""
import itertools
import os
import sys
import time

last = time.monotonic()
for number in itertools.count(1):
    try:
        with open(f"{sys.argv[1]}/{number}", "wb", buffering=0) as file:
            file.write(b"%4000d\n" % number)
            os.fsync(file.fileno())
        now = time.monotonic()
        print(number, round((now - last) * 1000), flush=True)
        last = now
    except OSError as error:
        print(number, error, file=sys.stderr)
    time.sleep(0.05)
