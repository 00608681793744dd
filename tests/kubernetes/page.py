"""page.py SECTION...: types those sections of kubernetes.md here, and compares their output."""

import subprocess
import sys

from transcript import compare, console_lines, parse

SEPARATOR = "-- next command --\n"


def type_section(section: str) -> None:
    steps = parse(list(console_lines("kubernetes.md", section)))
    assert steps, f"{section} has no transcript"
    script = "".join(f"{step.command}\nprintf %s '{SEPARATOR}'\n" for step in steps)
    result = subprocess.run(
        ["bash", "-eo", "pipefail", "-c", script],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    outputs = result.stdout.split(SEPARATOR)
    if result.returncode:
        sys.exit(f"{steps[len(outputs) - 1].command} has failed:\n{outputs[-1]}")
    for step, printed in zip(steps, outputs):
        if not compare(step.shown, printed, {}):
            sys.exit(f"{step.command} has not printed what the page shows, but:\n{printed}")


if __name__ == "__main__":
    for name in sys.argv[1:]:
        type_section(name)
