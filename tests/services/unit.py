"""unit.py ROOT SERVICE VERB: what systemctl and a health check would do for a service.

start, reload, restart   as systemctl
reset-failed             does nothing, since there is no limit of starts here
healthy                  waits until the service answers from its directory; fails for a
                         revision that is marked as unhealthy
stop                     ends it with all its processes"""

import contextlib
import fcntl
import os
import re
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

import services


def becomes(condition: Callable[[], bool], seconds: float, pause_s: float = 0.02) -> bool:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(pause_s)
    return True


def stop(service: services.Service) -> None:
    if pid := service.pid():
        with contextlib.suppress(ProcessLookupError):
            os.killpg(pid, signal.SIGKILL)
        becomes(lambda: not service.pid(), 30)


def is_healthy(service: services.Service) -> bool:
    found = re.search(r"revision (\d+) is (\w+)", (service.live / service.file).read_text())
    assert found
    number, kind = int(found[1]), found[2]
    return becomes(lambda: service.answer() == number, 20) and kind != "unhealthy"


def act(service: services.Service, verb: str) -> None:
    pid = service.pid()
    if verb == "reload":
        assert service.reload_signal, "a reload would not make it read its configuration"
        assert pid, "it does not run"
        os.kill(pid, service.reload_signal)
    if verb in ("stop", "restart"):
        stop(service)
    if verb == "restart" or (verb == "start" and not pid):
        service.start()


def main() -> None:
    service, verb = services.make(Path(sys.argv[1]), sys.argv[2]), sys.argv[3]
    if verb == "healthy":
        sys.exit(0 if is_healthy(service) else 1)
    with open(service.home / "job", "w") as job:  # systemd runs one job of a unit at a time
        fcntl.flock(job, fcntl.LOCK_EX)
        act(service, verb)


if __name__ == "__main__":
    main()
