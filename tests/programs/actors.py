"""Processes that make the system calls which they are told: tests/lib/actor.c."""

from __future__ import annotations

import os
import select
import signal
import subprocess
import tempfile
import time

PATIENCE_S = 120


class Actor:
    """One process. Its answers are `ok`, `ok VALUE`, or the name of an errno."""

    def __init__(self, scratch: str) -> None:
        self.scratch = scratch
        base = tempfile.mkdtemp(dir=scratch)
        self.fifos = base + "/in", base + "/out"
        for fifo in self.fifos:
            os.mkfifo(fifo)
        self.commands, self.answers = (os.open(fifo, os.O_RDWR) for fifo in self.fifos)
        self.pid = 0
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, directory: str, own_session: bool) -> Actor:
        with open(self.fifos[0]) as commands:
            self.process = subprocess.Popen(
                ["actor"],
                stdin=commands,
                stdout=self.answers,
                cwd=directory,
                start_new_session=own_session,
            )
        self.pid = self.process.pid
        return self

    def fork(self) -> Actor:
        child = Actor(self.scratch)
        child.pid = int(self.call("fork", *child.fifos).split()[1])
        child.answer()
        return child

    def send(self, *words: object) -> None:
        os.write(self.commands, "\t".join(map(str, words)).encode() + b"\n")

    def answer(self) -> str:
        line, end = b"", time.monotonic() + PATIENCE_S
        while not line.endswith(b"\n"):
            if select.select([self.answers], [], [], 1)[0]:
                line += os.read(self.answers, 1 << 17)
            elif self.process and self.process.poll() is not None:
                return f"it has ended with status {self.process.returncode}"
            elif time.monotonic() > end:
                return "no answer"
        return line.decode().rstrip("\n")

    def call(self, *words: object) -> str:
        self.send(*words)
        return self.answer()

    def end(self) -> None:
        """A forked actor must end before its parent, which keeps its pid from being reused."""
        if self.process:
            self.process.kill()
            self.process.wait()
        else:
            os.kill(self.pid, signal.SIGKILL)
        os.close(self.commands)
        os.close(self.answers)
