"""crowd.py FILE DAEMON_PID: thousands of threads read FILE on a machine without a majority.

Crowds are killed while they wait, and must not make the daemon grow. The last crowd has to read
the file once the majority is back. A line with "waiting" says that it is time for that.
"""

import os
import resource
import signal
import sys
import threading
import time
from pathlib import Path

THREADS = 2000
KILLED_CROWDS = 3
# A waiting call has two small records. A sanitizer keeps freed ones for a while.
BYTES_PER_CALL = 16384 if os.environ.get("QFS_SANITIZE") else 1024


def memory_of(pid: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]) * 1024


def read_in_threads(path: Path) -> bool:
    """Returns whether each thread has read the content."""
    contents: list[bytes] = []
    threading.stack_size(1 << 16)
    threads = [
        threading.Thread(target=lambda: contents.append(path.read_bytes())) for _ in range(THREADS)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return contents == [b"old\n"] * THREADS


def count_waiting(pid: int) -> int:
    tasks = Path(f"/proc/{pid}/task").iterdir()
    return sum("request_wait" in (task / "stack").read_text() for task in tasks)


def start_crowd(path: Path) -> int:
    """Returns the pid of a process, once all its readers wait."""
    pid = os.fork()
    if pid == 0:
        os._exit(0 if read_in_threads(path) else 1)
    while count_waiting(pid) < THREADS:
        assert os.waitpid(pid, os.WNOHANG) == (0, 0), "the reads have ended without a majority"
        time.sleep(0.2)
    return pid


def main() -> None:
    path, daemon = Path(sys.argv[1]), sys.argv[2]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    before = memory_of(daemon)
    for _ in range(KILLED_CROWDS):
        pid = start_crowd(path)
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    pid = start_crowd(path)
    growth = memory_of(daemon) - before
    print(f"{THREADS} calls are waiting, and the daemon has grown by {growth} bytes", flush=True)
    assert os.waitpid(pid, 0)[1] == 0, "a read has failed"
    assert growth < THREADS * BYTES_PER_CALL


main()
