"""whole.py WRITER READER ROUNDS: a program writes f below WRITER in place, all the time, while this one reads f below READER as most programs do: it
opens it, asks for the size, and reads that much. A descriptor that stays open is read so as well, after a stat by path, as web servers do that keep
descriptors. Each content is one letter many times: so a part, or a mixture, is seen. Fails if there was one, or if the writer was not seen at work."""
import os
import subprocess
import sys
import time

WRITE = """
import os, sys
i = 0
while True:
    i += 1
    f = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
    os.write(f, b"%c" % (97 + i % 26) * (i * 37 % 3000 + 1))
    os.close(f)
"""


def torn(data: bytes, size: int, call: str) -> bool:
    if len(data) == size and len(set(data)) <= 1:
        return False
    print(f"{call} told the size {size}, and the read got {len(data)} bytes of the letters {bytes(set(data))!r}")
    return True


def main():
    written, read = (os.path.join(d, "f") for d in sys.argv[1:3])
    versions, faults = set(), 0
    with open(written, "w") as f:
        f.write("a" * 50)
    end = time.monotonic() + 30
    while not os.path.exists(read) and time.monotonic() < end:
        time.sleep(0.01)
    kept = os.open(read, os.O_RDONLY)
    if os.environ.get("QUORUMFS_READS") == "cached":
        # Until the second read the kernel may answer a stat by itself: see the limits in fs/mount/fresh/README.md.
        for _ in range(2):
            assert os.pread(kept, 50, 0) == b"a" * 50
    writer = subprocess.Popen([sys.executable, "-c", WRITE, written])
    try:
        rounds, end = 0, time.monotonic() + 200
        while rounds < int(sys.argv[3]) or (len(versions) < 50 and time.monotonic() < end):
            rounds += 1
            f = os.open(read, os.O_RDONLY)
            size = os.fstat(f).st_size
            data = os.read(f, size)
            os.close(f)
            versions.add((data[:1], size))
            faults += torn(data, size, "fstat")
            size = os.stat(read).st_size
            faults += torn(os.pread(kept, size, 0), size, "stat")
    finally:
        writer.kill()
        writer.wait()
    print(f"{len(versions)} versions in {rounds} rounds, {faults} of them torn")
    return faults > 0 or len(versions) < 50


sys.exit(main())
