"""watcher.py DIR: at each event in DIR, writes the highest number of all files below it to `answer`."""

import os
import subprocess
import sys
from pathlib import Path


def numbers_below(top: str) -> list[int]:
    numbers = []
    for directory, _, names in os.walk(top):
        for name in names:
            try:
                numbers.append(int(Path(directory, name).read_text().split()[0]))
            except (OSError, ValueError, IndexError):
                pass  # it went meanwhile, or is not written yet
    return numbers


def main() -> None:
    command = ["inotifywait", "-m", "-e", "create,delete,move,attrib", sys.argv[1]]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as events:
        assert events.stdout
        for _ in events.stdout:
            if numbers := numbers_below(sys.argv[1]):
                Path("answer.new").write_text(str(max(numbers)))
                os.rename("answer.new", "answer")


main()
