"""sendfile.py COPIES SCRATCH HERE THERE: copies files of HERE while both places write to them.

HERE and THERE are one directory on two members. A content is a number of equal lines, and each
line tells how many there are. A log has any number of whole lines.
"""

import collections
import contextlib
import itertools
import multiprocessing
import os
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from multiprocessing.synchronize import Event
from pathlib import Path

LINE = b"a line of the log\n"
COUNTS = [1, 3, 40, 2, 500, 7, 9000]
NGINX = """daemon off; master_process off; pid {0}/nginx.pid; events {{}}
http {{ {2} access_log off; sendfile on; server {{ listen unix:{0}/socket; root {1}; }} }}"""
TEMPORARY = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"

copies, scratch, here, there = int(sys.argv[1]), *map(Path, sys.argv[2:5])


def version(number: int) -> bytes:
    count = COUNTS[number % len(COUNTS)]
    return b"%d %d\n" % (count, number) * count


def is_whole(name: str, copy: bytes) -> bool:
    if name == "log":
        return bool(copy) and copy == LINE * (len(copy) // len(LINE))
    words = copy.split(maxsplit=2)
    return len(words) > 1 and words[1].isdigit() and copy == version(int(words[1]))


def write(place: Path, done: Event) -> None:
    os.setsid()
    for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
        if number % 5 == 4:
            put = [os.environ["QUORUMFS"], "put", str(place / "value")]
            subprocess.run(put, input=version(number), check=True, stdout=subprocess.DEVNULL)
        for name, data in ("value", version(number + 1)), ("log", LINE):
            appends = name == "log" and number % 500
            with open(place / name, "ab" if appends else "wb", buffering=0) as file:
                time.sleep(0.002 * (number % 2))
                file.write(data)
                time.sleep(0.002 * (number % 3))


def by_busybox(name: str) -> bytes:
    return subprocess.check_output(["busybox", "cat", here / name])


def by_python(name: str) -> bytes:
    return shutil.copyfile(here / name, scratch / "copy").read_bytes()


def by_nginx(name: str) -> bytes:
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(str(scratch / "socket"))
        server.sendall(f"GET /{name} HTTP/1.0\r\n\r\n".encode())
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    return body if b"Content-Length: %d\r\n" % len(body) in head else b"cut: " + head


def start_nginx(stack: contextlib.ExitStack) -> None:
    paths = " ".join(f"{kind}_temp_path {scratch}/temp;" for kind in TEMPORARY)
    (scratch / "nginx.conf").write_text(NGINX.format(scratch, here, paths))
    nginx = subprocess.Popen(["nginx", "-e", "stderr", "-c", scratch / "nginx.conf"])
    stack.enter_context(nginx)
    stack.callback(nginx.terminate)
    while nginx.poll() is None:
        with contextlib.suppress(OSError):
            by_nginx("value")
            return
        time.sleep(0.01)


def main() -> None:
    (here / "value").write_bytes(version(0))
    (here / "log").write_bytes(LINE)
    done = multiprocessing.Event()
    writers = [multiprocessing.Process(target=write, args=(at, done)) for at in (here, there)]
    ways: list[Callable[[str], bytes]] = [by_busybox, by_python, by_nginx]
    cases = itertools.cycle(itertools.product(ways, ["value", "log"]))
    wrong: collections.Counter[str] = collections.Counter()
    seen = set()
    with contextlib.ExitStack() as stack:
        start_nginx(stack)
        for writer in writers:
            writer.start()
            stack.callback(writer.join)
            stack.callback(done.set)
        for way, name in itertools.islice(cases, copies):
            copy = way(name)
            seen.add(hash(copy))
            if not is_whole(name, copy):
                wrong[f"{way.__name__} {name}"] += 1
                print(f"{way.__name__}: {len(copy)} bytes, {copy[:30]!r}", file=sys.stderr)
    print(f"# {wrong.total()} of {copies} copies were wrong; {len(seen)} contents were seen")
    assert not wrong, wrong
    assert [writer.exitcode for writer in writers] == [0, 0]
    assert len(seen) > 2, "no copy has met a writer"


if __name__ == "__main__":
    main()
