#!/usr/bin/env python3
"""ctest_job.py BUILD NAME: prints a shell script that runs a test as ctest would."""

import json
import re
import shlex
import subprocess
import sys


def main(build: str, name: str) -> None:
    listing = ["ctest", "--test-dir", build, "--show-only=json-v1", "-R", f"^{re.escape(name)}$"]
    tests = json.loads(subprocess.run(listing, check=True, stdout=subprocess.PIPE).stdout)["tests"]
    if not tests:
        raise SystemExit(f'"{name}" is neither a file nor a test of {build}')
    if "command" not in tests[0]:
        raise SystemExit(f"the program of the test {name} has not been built")
    properties = {entry["name"]: entry["value"] for entry in tests[0]["properties"]}
    # The guest has a scale of its own.
    settings = [s for s in properties.get("ENVIRONMENT", []) if not s.startswith("QFS_TIME_SCALE=")]
    directory = shlex.quote(properties["WORKING_DIRECTORY"])
    print(f"mkdir -p {directory} && cd {directory} &&")
    print(shlex.join(["exec", "env", *settings, *tests[0]["command"]]))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    main(sys.argv[1], sys.argv[2])
