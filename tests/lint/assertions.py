#!/usr/bin/env python3
"""assertions.py ROOT: finds checks in the bats tests whose failure bash would ignore.

A test fails by `set -e`, which has exceptions:

- It ignores the failure of A in `A && B`, and that of `! A`.
- It is off inside a function that is called as a condition, as in `f || fail` or `wait_until 5 f`.
  Only the last command of such a function counts.

The remedy is a line for each check, or `|| return 1` behind it. shfmt parses the files.
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterator

Node = dict[str, Any]

CHECKS = set(
    "[ test cmp diff grep fail same holds absent becomes wait_until fails_with others_see others_miss"
    " expect_log expect_revisions everywhere file_is".split()
)
# The functions that call one of their arguments as a condition, with its position.
CALLERS = {"wait_until": 2, "becomes": 3, "fails_with": 2, "run": 1, "in_bash_and_dash": 1}
# `A && return` is a branch, and not a check of A.
JUMPS = {"return", "continue", "break", "skip", "exit", "echo"}


def parse(name: str, text: bytes) -> Node:
    command = ["shfmt", "--language-dialect=bats", "--to-json", "--filename", name]
    return json.loads(
        subprocess.run(command, input=text, check=True, stdout=subprocess.PIPE).stdout
    )


# shfmt prints an operator as a number that differs between its releases.
AND, OR = (statement["Cmd"]["Op"] for statement in parse("sample", b"a && b; a || b")["Stmts"])


def words_of(command: Node) -> list[str]:
    if command.get("Type") != "CallExpr":
        return [""]
    return [word["Parts"][0].get("Value", "") for word in command.get("Args", [])] or [""]


def is_check(command: Node) -> bool:
    return words_of(command)[0] in CHECKS or command.get("Type") in ("TestClause", "ArithmCmd")


class Script:
    def __init__(self, path: Path, libraries: list["Script"]) -> None:
        self.path = path
        tree = parse(str(path), path.read_bytes())
        self.commands = [statement["Cmd"] for statement in tree.get("Stmts", [])]
        self.own = {
            command["Name"]["Value"]: (path, command["Body"])
            for command in self.commands
            if command["Type"] == "FuncDecl"
        }
        self.functions = {name: body for other in libraries for name, body in other.own.items()}
        self.functions |= self.own
        self.visited: set[tuple[str, bool, bool]] = set()

    def faults(self) -> Iterator[str]:
        for command in self.commands:
            if command["Type"] == "TestDecl":
                yield from self.visit(self.path, command["Body"], errexit=True, used=True)
        for name in ("setup_file", "setup"):
            yield from self.call(name, errexit=True, used=True)

    def call(self, name: str, errexit: bool, used: bool) -> Iterator[str]:
        if name in self.functions and (name, errexit, used) not in self.visited:
            self.visited.add((name, errexit, used))
            yield from self.visit(*self.functions[name], errexit, used)

    def sequence(self, path: Path, body: list[Node], errexit: bool, used: bool) -> Iterator[str]:
        for statement in body:
            yield from self.visit(path, statement, errexit, used and statement is body[-1])

    def visit(self, path: Path, statement: Node, errexit: bool, used: bool) -> Iterator[str]:
        """`errexit` says whether `set -e` applies, and `used` whether the status is looked at."""
        command = statement.get("Cmd", {})
        kind = command.get("Type")
        words = words_of(command)
        negated = statement.get("Negated", False)
        errexit = errexit and not negated
        place = f"{path}:{statement['Pos']['Line']}"
        if statement.get("Background"):
            return
        if not errexit and not used and (negated or is_check(command)):
            if words[0] != "fail":  # it also serves to print the cause before a `return 1`
                yield place
        elif kind == "BinaryCmd" and command["Op"] in (AND, OR):
            then = words_of(command["Y"].get("Cmd", {}))[0]
            branches = then != "fail" if command["Op"] == OR else then in JUMPS
            counts = used or branches or (errexit and command["Op"] == OR)
            yield from self.visit(path, command["X"], False, counts)
            yield from self.visit(path, command["Y"], errexit, used)
        elif kind in ("Block", "Subshell"):
            counts = used or (errexit and kind == "Subshell")
            yield from self.sequence(path, command["Stmts"], errexit, counts)
        elif kind in ("ForClause", "WhileClause"):
            yield from self.sequence(path, command.get("Cond", []), False, True)
            yield from self.sequence(path, command["Do"], errexit, False)
        elif kind == "IfClause":
            while command:
                yield from self.sequence(path, command.get("Cond", []), False, True)
                yield from self.sequence(path, command["Then"], errexit, used)
                command = command.get("Else")
        elif kind == "CaseClause":
            for item in command["Items"]:
                yield from self.sequence(path, item.get("Stmts", []), errexit, used)
        elif words[0] in CALLERS and len(words) > CALLERS[words[0]]:
            yield from self.call(words[CALLERS[words[0]]], False, True)
        elif errexit or used:
            yield from self.call(words[0], errexit, True)
        elif self.has_check(words[0]):
            yield place

    def has_check(self, name: str) -> bool:
        """Whether that function ends with a check, so that its status is a verdict."""
        if name not in self.functions:
            return False
        last = self.functions[name][1]["Cmd"].get("Stmts", [{}])[-1].get("Cmd", {})
        return is_check(last["Y"].get("Cmd", {}) if last.get("Type") == "BinaryCmd" else last)


def main(root: Path) -> int:
    libraries = [Script(path, []) for path in sorted(root.glob("tests/**/*.bash"))]
    faults: set[str] = set()
    for path in root.glob("tests/**/*.bats"):
        loads = [line for line in path.read_text().splitlines() if line.startswith("load ")]
        names = {Path(line.split()[1]).stem for line in loads}
        faults.update(Script(path, [lib for lib in libraries if lib.path.stem in names]).faults())
    for place in sorted(faults):
        print(f"{place}: bash ignores a failure of this check")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
