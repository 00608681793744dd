"""judge.py MOUNT ROOT MANUAL SECONDS SERVICE...: asks real services what they serve.

Each service reads the directory of a follower, with the CHECK and RELOAD of the manual's table. The
judge publishes good revisions, ones that fail the check, and ones that fail the reload. It kills
followers, and has the member restarted: for that it makes the file ROOT/restart, and waits until
the file is gone."""

import os
import random
import re
import shlex
import subprocess
import sys
import threading
import time
from pathlib import Path

import services
from unit import becomes, stop

MOUNT, ROOT, MANUAL = (Path(word) for word in sys.argv[1:4])
QUORUMFS = os.environ["QUORUMFS"]
UNIT = f"{sys.executable} -B {Path(__file__).parent}/unit.py {ROOT}"
faults: list[str] = []
done = threading.Event()


def commands_of(service: services.Service) -> tuple[str, str]:
    pages = "".join(page.read_text() for page in sorted(MANUAL.glob("*.md")))
    row = re.search(rf"^\| {service.name} \| `(.*)` \| `(.*)` \|$", pages, re.M)
    assert row or service.name in ("watcher", "traefik"), f"the manual lacks {service.name}"
    check, reload = row.groups() if row else ("true", "true")
    reload = re.sub(r"systemctl (\S+) \w+", rf"{UNIT} {service.name} \1", reload)
    reload = reload.replace("curl -sI localhost", "true")  # "healthy" asks at the test's port
    return (
        f"{check} && if grep -q refused {service.file}; then sleep 0.5; exit 1; fi",
        f"{reload} && {UNIT} {service.name} healthy",
    )


class Trial:
    def __init__(self, service: services.Service) -> None:
        self.service, self.path = service, MOUNT / service.name
        self.number = self.good = 0
        self.refused: set[int] = set()
        self.follower: subprocess.Popen[bytes] | None = None

    def write(self, kind: str) -> Path:
        self.number += 1
        if kind == "refused":
            self.refused.add(self.number)
        source = self.service.home / "source"
        source.mkdir(exist_ok=True)
        sign = ";" if self.service.name == "BIND" else "#"
        (source / self.service.file).write_text(
            f"{self.service.text(self.number)}{sign} revision {self.number} is {kind}\n"
        )
        return source

    def follow(self, *more: str) -> subprocess.Popen[bytes]:
        with open(self.service.home / "follow.log", "ab") as log:
            return subprocess.Popen(
                [QUORUMFS, "follow", self.path, self.service.live, *more],
                stdout=log,
                stderr=log,
                env=os.environ | self.service.environment(),
            )

    def restart_follower(self) -> None:
        self.end_follower()
        check, reload = commands_of(self.service)
        self.follower = self.follow("--check", check, "--reload", reload, "--timeout", "60s")

    def end_follower(self) -> None:
        if self.follower:
            self.follower.kill()
            self.follower.wait()

    def begin(self) -> None:
        subprocess.run([QUORUMFS, "publish", self.write("good"), self.path], check=True, **QUIET)
        assert self.follow("--once").wait() == 0
        self.service.start()
        self.good = self.number
        self.must_answer("at the start", 60)
        self.restart_follower()
        self.must_settle("1 runs it")

    def ask_for_ever(self) -> None:
        while not done.wait(0.03):
            if (number := self.service.answer()) in self.refused:
                faults.append(f"{self.service.name} serves {number}, which failed its check")
                return

    def must_answer(self, when: str, seconds: float) -> None:
        """Old workers of a service may answer for a moment."""
        if not becomes(lambda: self.service.answer() == self.good, seconds):
            raise AssertionError(
                f"{when}, {self.service.name} serves {self.service.answer()}, not {self.good}"
            )

    def rollout(self) -> str:
        return subprocess.run([QUORUMFS, "rollout", self.path], text=True, **QUIET).stdout

    def must_settle(self, words: str) -> None:
        assert becomes(lambda: words in self.rollout(), 120), f"{self.path}: {self.rollout()}"
        self.must_answer(f'when rollout says "{words}"', 3)

    def publish(self, kind: str, trouble: str, rng: random.Random) -> None:
        waits = ["--wait", "--timeout", "120s"] if trouble == "none" else []
        command = [QUORUMFS, "publish", str(self.write(kind)), str(self.path), *waits]
        ran = subprocess.run(command, text=True, **QUIET)
        assert ran.returncode == (1 if waits and kind != "good" else 0), f"{kind}: {ran}"
        if trouble != "none":
            time.sleep(rng.random() * 0.8)  # the trouble comes at any step of the switch
        if trouble == "kill":
            self.restart_follower()
        if trouble == "restart":
            (ROOT / "restart").touch()
            assert becomes(lambda: not (ROOT / "restart").exists(), 120)
        self.good = self.number if kind == "good" else self.good
        self.must_settle("1 runs it" if kind == "good" else "1 refused")


QUIET: dict = {"capture_output": True, "timeout": 200}


def judge(trials: list[Trial], seconds: float) -> None:
    rng, end = random.Random(os.environ.get("QFS_SEED", "1")), time.monotonic() + seconds
    kinds = ["refused", "unhealthy", "good"]
    for trial in trials:
        trial.begin()
        threading.Thread(target=trial.ask_for_ever).start()
    for trial in trials:
        for kind in kinds:
            trial.publish(kind, "none", rng)
    while not faults and time.monotonic() < end:
        trouble = rng.choices(["none", "kill", "restart"], [6, 3, 1])[0]
        rng.choice(trials).publish(rng.choice(kinds), trouble, rng)


def main() -> None:
    trials = [Trial(services.make(ROOT, name)) for name in sys.argv[5:]]
    try:
        judge(trials, float(sys.argv[4]))
    except AssertionError as e:
        faults.append(str(e))
    finally:
        done.set()
        for trial in trials:
            trial.end_follower()
            stop(trial.service)
        (ROOT / "done").touch()
    print("#", *(f"{t.service.name} {t.number}" for t in trials), shlex.join(faults))
    sys.exit(1 if faults else 0)


main()
