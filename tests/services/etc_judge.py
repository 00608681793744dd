"""Asks the services of a booted Debian what they grant, while followers fill their directories.

Each follower runs by the shipped unit, with an access token and its file of examples/follow. The
source is a checkout of another user with the umask 002 or 077. Whenever `rollout` says that a
follower is done, its service has to grant exactly the last good revision and what the machine had
before."""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import PIPE, STDOUT

from container import EXAMPLES, Container
from etc_services import ALL, KEPT, LOCAL, Service
from unit import becomes

QUORUMFS = os.environ["QUORUMFS"]
SOURCE_OWNER = 2003
KINDS = ["good", "unrelated", "broken", "harmful", "rollback"]
PAUSE_S = 8  # on average, between two random steps of a service
failed = threading.Event()


def quorumfs(*words: object) -> str:
    command = [QUORUMFS, *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, timeout=200).stdout


class Trial:
    def __init__(self, service: Service, mount: Path) -> None:
        self.service, self.container, self.mount = service, service.container, mount
        self.path, self.unit = mount / service.name, f"quorumfs-follow@{service.name}"
        self.rng = random.Random(f"{os.environ.get('QFS_SEED', '1')} {service.name}")
        self.newest = self.good = LOCAL  # numbers, as in etc_services.py
        self.is_refused = False  # the revision in the tree
        self.good_revisions: list[tuple[int, int]] = []  # each with its number
        self.unasked: set[int] = set()  # numbers that were in use or in the tree since the last ask
        self.steps: list[str] = []
        self.asks = 0

    def write_source(self, kind: str) -> Path:
        service, source = self.service, Path(f"source-{self.service.name}")
        self.newest += kind != "unrelated"
        files = service.files(self.good if kind == "unrelated" else self.newest)
        files |= {"broken": service.broken, "harmful": service.harmful}.get(kind, {})
        files["README.md"] = f"# step {len(self.steps)} is {kind}\n"
        shutil.rmtree(source, ignore_errors=True)
        for name, text in files.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_text(text)
        umask = 0o077 if self.newest % 2 else 0o002
        for path in source, *source.rglob("*"):
            path.chmod((0o777 if path.is_dir() else 0o666) & ~umask)
            os.chown(path, SOURCE_OWNER, SOURCE_OWNER)
        return source

    def configure(self, more: str = "") -> None:
        """If no file can fail the reload of a service, the word in the README does."""
        text = (EXAMPLES / f"follow/{self.service.name}.conf").read_text()
        if not self.service.harmful:
            found = re.search(r"^RELOAD='?(.*?)'?\n", text, re.M)
            text = text.replace(found[0], "") if found else text
            text += f"RELOAD='{found[1] if found else 'true'} && ! grep harmful README.md'\n"
        text += "TIMEOUT=100s\n"  # for a busy machine
        self.container.write(f"/etc/quorumfs/follow/{self.service.name}.conf", text + more)

    def note_good(self, number: int) -> None:
        self.unasked.add(self.good)
        self.good, self.is_refused = number, False
        self.good_revisions.append((int((self.mount / ".quorum/revision").read_text()), number))

    def begin(self) -> None:
        self.service.prepare()
        self.path.mkdir()
        self.configure()
        self.container.run(f"systemctl enable --now {self.unit}")
        self.settle()
        self.publish_good()
        self.service.enable()

    def publish_good(self) -> None:
        quorumfs("publish", self.write_source("good"), self.path)
        self.note_good(self.newest)
        self.settle()

    def delete_and_reload(self) -> None:
        self.steps.append("reload")
        show = f"systemctl show -P MainPID {self.unit}"
        enter = f". /etc/quorumfs/follow/{self.service.name}.conf && cd $TO"
        pid = self.container.run(show)
        self.container.run(f"{enter} && rm README.md && systemctl reload {self.unit}")
        assert becomes(lambda: self.container.ask(f"{enter} && test -e README.md"), 120, 0.3)
        assert self.container.run(show) == pid, "the reload has ended the follower"

    def remove_all(self) -> None:
        self.steps.append("no file")
        quorumfs("rm", "-r", self.path)
        self.path.mkdir()
        self.settle()
        self.unasked |= {KEPT, self.good}
        self.ask({LOCAL})

    def settle(self) -> None:
        words = ": 0 run it, 1 refused" if self.is_refused else ": 1 runs it\n"
        is_settled = becomes(lambda: words in quorumfs("rollout", self.path), 120, 0.3)
        assert is_settled, f"rollout says: {quorumfs('rollout', self.path)}"

    def ask(self, wanted: set[int] | None = None) -> None:
        self.service.await_reading()
        wanted = wanted or {KEPT, LOCAL, self.good}
        granted = {number for number in wanted | self.unasked if self.service.grants(number)}
        assert granted == wanted, f"it grants {sorted(granted)}, not {sorted(wanted)}"
        self.unasked.clear()
        self.asks += 1

    def watch(self, process: subprocess.Popen[bytes], kind: str) -> None:
        def has_ended() -> bool:
            assert self.service.has_gaps or self.service.grants(KEPT), "an unchanged grant was lost"
            assert kind != "broken" or not self.service.grants(self.newest), "it grants the broken"
            return process.poll() is not None

        assert becomes(has_ended, 200, 0.2), "the command hangs"

    def kill_follower(self) -> None:
        """That ends its check or reload too. systemd starts it again."""
        show = f"systemctl show -P MainPID {self.unit}"
        pid = self.container.run(show)
        time.sleep(self.rng.random() ** 2)  # the kill comes at any step of the change
        self.container.run(f"systemctl kill -s KILL --kill-whom=main {self.unit}")
        assert becomes(lambda: self.container.run(show) not in (pid, "0\n"), 120, 0.3)

    def step(self, kind: str, kills: bool = False) -> None:
        self.steps.append(kind + " with a kill" * kills)
        is_bad = kind in ("broken", "harmful")
        undoes = is_bad and not kills and not self.is_refused and self.rng.random() < 0.5
        if kind == "rollback":
            revision, number = self.rng.choice(self.good_revisions[-4:-1])
            words = ["rollback", str(self.path), str(revision)]
        else:
            words = ["publish", str(self.write_source(kind)), str(self.path), *["--undo"] * undoes]
            number = self.good if kind == "unrelated" else self.newest
        words += [] if kills else ["--wait", "--timeout", "120s"]
        with subprocess.Popen([QUORUMFS, *words], stdout=PIPE, stderr=STDOUT) as process:
            if not kills:
                self.watch(process, kind)
            said = process.communicate(timeout=200)[0].decode()
        assert process.returncode == (is_bad and not kills), f"status {process.returncode}: {said}"
        cause = "the check failed" if kind == "broken" else "the reload failed"
        assert not is_bad or kills or cause in said, f"expected '{cause}': {said}"
        if kills:
            self.kill_follower()
        if is_bad:
            self.unasked.add(number)
            self.is_refused = not undoes
        else:
            self.note_good(number)
        self.settle()
        if self.service.reads_soon():
            self.ask()

    def take_each_kind(self) -> None:
        for kind in KINDS:
            self.step(kind)
        self.step("good", kills=True)
        self.delete_and_reload()
        self.remove_all()
        self.publish_good()

    def go_on(self, end: float) -> None:
        while not failed.wait(self.rng.uniform(0, 2 * PAUSE_S)) and time.monotonic() < end:
            self.step(self.rng.choice(KINDS), kills=self.rng.random() < 0.3)

    def ask_after_boot(self) -> None:
        self.steps.append("boot")
        self.settle()
        self.ask()

    def meet_planted_fault(self, setting: str) -> None:
        self.configure(f"{setting}\n")
        self.container.run(f"systemctl restart {self.unit}")
        self.publish_good()
        self.ask()


def for_each(trials: list[Trial], act: Callable[[Trial], None]) -> None:
    def attempt(trial: Trial) -> None:
        try:
            act(trial)
        except AssertionError as fault:
            failed.set()
            print(f"{trial.service.name}: {fault}; the last steps: {trial.steps[-4:]}")
            print(trial.container.run(f"journalctl -n 25 -o short-precise -u {trial.unit}"))

    with ThreadPoolExecutor(len(trials)) as pool:
        list(pool.map(attempt, trials))
    if failed.is_set():
        sys.exit(1)


def reboot(container: Container, mount: Path) -> None:
    log = container.run("journalctl -b -u 'quorumfs-follow@*'")
    ends = re.findall(r".*Main process exited(?!.*status=9/KILL).*", log)
    assert not ends, f"followers have ended by themselves: {ends}"
    container.shut_down()
    assert "nobody follows it" in (said := quorumfs("rollout", mount)), said
    container.boot()


def set_up(container: Container, mount: Path, names: list[str]) -> None:
    reads = [word for name in names for word in ("--read", name)]
    token = quorumfs("token", "create", "host", "--mount", mount, *reads)
    container.install(QUORUMFS)
    container.write("/etc/quorumfs/host.token", token, 0o600)
    settings = ["myhostname = web7.example.org", "inet_interfaces = 127.0.0.1", "alias_maps ="]
    container.write("/etc/postfix/main.cf", "\n".join([*settings, "compatibility_level = 3.6\n"]))
    container.boot()
    container.run("useradd --create-home --base-dir /srv --password '*' alice")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in "mount", "root", "cgroup":
        parser.add_argument(name, type=Path)
    parser.add_argument("--seconds", type=float, default=0, help="of random steps")
    parser.add_argument("--plant", help="lines that spoil the followers' files after the start")
    args = parser.parse_args()
    container = Container(args.root, args.cgroup)
    trials = [Trial(kind(container), args.mount) for kind in ALL]
    try:
        set_up(container, args.mount, [kind.name for kind in ALL])
        for_each(trials, Trial.begin)
        if args.plant:
            for_each(trials, lambda trial: trial.meet_planted_fault(args.plant))
            return
        for_each(trials, Trial.take_each_kind)
        end = time.monotonic() + args.seconds
        for_each(trials, lambda trial: trial.go_on(end))
        for_each(trials, Trial.ask)
        reboot(container, args.mount)
        for_each(trials, Trial.ask_after_boot)
    finally:
        container.kill()
    for t in trials:
        kills = sum("kill" in step for step in t.steps)
        print(f"# {t.service.name}: {len(t.steps)} steps, {kills} kills, {t.asks} answers")


main()
