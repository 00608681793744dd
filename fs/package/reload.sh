#!/bin/sh
# systemd reads its units anew. What is mounted goes on with the program that it was started with, and data directories stay.
set -e
[ ! -d /run/systemd/system ] || systemctl --system daemon-reload || true
