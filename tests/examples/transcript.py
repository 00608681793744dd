"""transcript.py ROOT SECONDS STEP...: types the manual's transcripts, and compares their output.

A STEP is a page like keys.md, a section like keys.md#put-and-get, or one command with its prompt,
which prepares what the next section needs. The output of such a command is not compared.
With @host2 behind it, a page or section is typed on that machine.
ROOT is the directory that lib/manual.bash has set up, and SECONDS the deadline of each command.

In a `console` block, a line like "host1# ls" is a command, and the lines below it are its output.
Each prompt has its own shell, with "$" as a user without privileges. Further rules:

- "..." stands for any text, or alone on a line for any lines. So do the patterns of MASKS.
- A number from 1040 to 1099 stands for a revision. It means the same one throughout a page, and
  commands are typed with the real number.
- A command may fail only if the page shows an error message for it.
- A command that only looks at something is repeated until it prints what is shown: see REPEATED.
- At a line "^C" the command is interrupted, once it has printed the lines above.
"""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

SOURCE = Path(__file__).parents[2]
PROMPT = re.compile(r"([a-z0-9]+)([#$]) (.*)")
REPEATED = re.compile(r"^quorumfs (status|rollout|member list)\b|# after ")
ERROR = re.compile(r"^[\w.-]+: |NOT HEALTHY|did not answer|No such attribute")
REVISION = r"\b10[4-9]\d\b"
MASKS = [
    r"\d{4}-\d\d-\d\d[T ]\d\d:[\d:.+]+",  # a time
    r"\d{8}T\d{6}Z-r\d+",  # in the name of a backup
    r"\[\d+\]|\b(?:pid|process|term|index) [\d-]+",
    r"\bttl-0-\w{16}\b",  # the lease of put --ttl
    r"(?<=3600s  )3\d{3}s",  # what is left of that lease
    r"the other side closed the connection|Connection reset by peer|the connection has broken",
    r"\d+(?= f\.{4} )",  # a pid that fuser lists
    r"\b[0-9a-f]{8,}\b",  # an id, or a revision after a restore
    r"\bfor \d+ s:",  # how long a lock is held
    r"(?:healthy|HEALTHY), revision \d+",
    r"(?<=:74\d\d) +(?:leader|voter)",  # a busy machine can cause an election
]
UNPRIVILEGED = "setpriv --reuid 54321 --regid 54321 --clear-groups --bounding-set -all".split()


@dataclass
class Step:
    machine: str
    is_root: bool
    command: str
    shown: list[str] = field(default_factory=list)


def is_unfinished(command: str) -> bool:
    return command.endswith("\\") or ("<<END" in command and not command.endswith("\nEND"))


def parse(lines: list[str]) -> list[Step]:
    steps: list[Step] = []
    for line in lines:
        if steps and is_unfinished(steps[-1].command):
            steps[-1].command += "\n" + line
        elif prompt := PROMPT.fullmatch(line):
            steps.append(Step(prompt[1], prompt[2] == "#", prompt[3]))
        else:
            steps[-1].shown.append(line)
    return steps


def console_lines(page: str, anchor: str) -> Iterator[str]:
    """The lines of the `console` blocks directly below that heading, or of the whole page."""
    folder = {"README.md": ".", "upgrades.md": "tests/examples"}.get(page, "fs/manual")
    path = SOURCE / folder / page
    fence = heading = ""
    for line in path.read_text().splitlines():
        if line.startswith("```"):
            fence = "" if fence else line
        elif fence == "```console" and anchor in ("", heading):
            yield line
        elif not fence and line.startswith("#"):
            heading = re.sub(r"[^\w -]", "", line.lstrip("# ")).replace(" ", "-").lower()


def line_pattern(line: str, revisions: dict[str, str], new: set[str]) -> str:
    if line == "...":
        return r"(?:.*\n)*?"
    special = [*MASKS, REVISION, r"\.\.\.", r"[ \t]+"]
    pattern, end = "", 0
    for found in re.finditer("|".join(f"({one})" for one in special), line):
        assert found.lastindex
        pattern += re.escape(line[end : found.start()])
        kind, text, end = special[found.lastindex - 1], found[0], found.end()
        if kind != REVISION:
            pattern += ".*" if text == "..." else f"(?:{kind})"
        elif text in revisions:
            pattern += revisions[text]
        else:
            pattern += f"(?P=r{text})" if text in new else rf"(?P<r{text}>\d+)"
            new.add(text)
    return pattern + re.escape(line[end:]) + r" *\n"


def compare(shown: list[str], printed: str, revisions: dict[str, str]) -> re.Match[str] | None:
    new: set[str] = set()
    pattern = "".join(line_pattern(line, revisions, new) for line in shown if line != "^C")
    return re.fullmatch(pattern, printed)


class Shell:
    """A terminal on one machine. What background jobs print counts for its next command."""

    def __init__(self, root: Path, step: Step) -> None:
        self.home = root / "home" / step.machine
        self.output, self.statuses = self.home / ".output", self.home / ".statuses"
        self.offset = self.typed = 0
        for file in self.output, self.statuses:
            file.write_text("")
            file.chmod(0o666)
        number = step.machine[4:] if step.machine.startswith("host") else "4"
        target = (root / f"machine{number}").read_text().strip()
        enter = ["nsenter", "--net", "--mount", "--uts", "--target", target]
        with self.output.open("a") as output:
            self.process = subprocess.Popen(
                [*enter, *([] if step.is_root else UNPRIVILEGED), "bash"],
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                env={**os.environ, "HOME": str(self.home)},
                text=True,
                start_new_session=True,
            )
        self.send("set -m -o pipefail; trap : INT; umask 022; cd")

    def send(self, text: str) -> None:
        assert self.process.stdin
        print(text, file=self.process.stdin, flush=True)

    def start(self, command: str) -> None:
        self.typed += 1
        self.send(f"{{ {command}\n}} </dev/null\necho $? >>{self.statuses}")

    def status(self) -> int | None:
        statuses = self.statuses.read_text().split()
        return int(statuses[-1]) if len(statuses) == self.typed else None

    def printed(self) -> str:
        text = self.output.read_bytes()[self.offset :].decode()
        text = re.sub(r"(?m)^\[\d+\][-+ ] .*\n", "", text)  # the shell's notes on its jobs
        text = re.sub(r"(?m)^Cannot stat file /proc/.*\n", "", text)  # fuser, on foreign processes
        return re.sub(r"(?m)^bash: line \d+: ", "bash: ", text)

    def clear(self) -> None:
        self.offset = self.output.stat().st_size

    def interrupt(self) -> None:
        newest = subprocess.run(["pgrep", "-nP", str(self.process.pid)], stdout=subprocess.PIPE)
        if newest.stdout:
            os.killpg(int(newest.stdout), signal.SIGINT)

    def close(self) -> None:
        """Daemons stay, since they have a session of their own."""
        subprocess.run(["pkill", "-KILL", "--session", str(self.process.pid)])
        self.process.wait()


class Typist:
    def __init__(self, root: Path, seconds: float) -> None:
        self.root, self.seconds = root, seconds
        self.shells: dict[str, Shell] = {}
        self.failures = 0

    def wait_until(self, condition: Callable[[], object]) -> bool:
        deadline = time.monotonic() + self.seconds
        while not condition():
            if time.monotonic() > deadline:
                return False
            time.sleep(0.01)
        return True

    def run(self, shell: Shell, step: Step, revisions: dict[str, str]) -> bool:
        """Types the command once, and says whether it has done what the page shows."""
        shell.start(re.sub(REVISION, lambda shown: revisions.get(shown[0], shown[0]), step.command))
        is_interrupted = "^C" in step.shown
        if is_interrupted:
            above = step.shown[: step.shown.index("^C")]
            self.wait_until(lambda: compare(above, shell.printed(), revisions))
            shell.interrupt()
        if not self.wait_until(lambda: shell.status() is not None):
            sys.exit(f"{step.machine}: this hangs: {step.command}\n{shell.printed()}")
        if not REPEATED.search(step.command):  # a background job may still be printing
            self.wait_until(lambda: compare(step.shown, shell.printed(), revisions))
        found = compare(step.shown, shell.printed(), revisions)
        shows_error = any(ERROR.search(line) for line in step.shown)
        if not found or (shell.status() and not is_interrupted and not shows_error):
            return False
        revisions.update({name[1:]: real for name, real in found.groupdict().items()})
        return True

    def type(self, where: str, step: Step, revisions: dict[str, str]) -> None:
        if step.machine not in self.shells:
            self.shells[step.machine] = Shell(self.root, step)
        shell, deadline = self.shells[step.machine], time.monotonic() + self.seconds
        while not self.run(shell, step, revisions):
            if not REPEATED.search(step.command) or time.monotonic() > deadline:
                print(f"{where}, on {step.machine}: {step.command}\n--- the page shows:")
                print(*step.shown, f"--- it printed, with status {shell.status()}:", sep="\n")
                print(shell.printed())
                self.failures += 1
                self.seconds = 5  # the rest is typed only to show all differences in one run
                break
            shell.clear()
            time.sleep(0.1)
        shell.clear()


def main() -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)  # so that no shell inherits SIG_IGN
    typist = Typist(Path(sys.argv[1]), float(sys.argv[2]))
    revisions_of: dict[str, dict[str, str]] = {}
    try:
        for argument in sys.argv[3:]:
            if prompt := PROMPT.fullmatch(argument):
                typist.type("preparing", Step(prompt[1], prompt[2] == "#", prompt[3], ["..."]), {})
                continue
            section, _, machine = argument.partition("@")
            page, _, anchor = section.partition("#")
            steps = parse(list(console_lines(page, anchor)))
            assert steps, f"{argument} has no transcript"
            for step in steps:
                step.machine = machine or step.machine
                typist.type(argument, step, revisions_of.setdefault(page, {}))
    finally:
        for shell in typist.shells.values():
            shell.close()
    sys.exit(1 if typist.failures else 0)


if __name__ == "__main__":
    main()
