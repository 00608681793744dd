#!/bin/bash
# Runs first in an arm64 guest, and does what the scripts of its packages would have done. Without
# it each program searches for its libraries, and Python compiles its modules at each start.
set -euo pipefail
ldconfig
python3 -c 'import ctypes, dataclasses, json, pathlib, random, socket, subprocess, tempfile, typing'
