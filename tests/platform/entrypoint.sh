#!/bin/bash
# Runs among the files of the image: its entry point mounts a tree, and ends cleanly at SIGTERM.
set -euo pipefail
quorumfs init /var/lib/quorumfs/data
/entrypoint.sh &
timeout 120 sh -c 'until [ -e /mnt/q/.quorum/status ]; do sleep 0.1; done'
echo hello >/mnt/q/greeting
[ "$(</mnt/q/greeting)" = hello ]
kill $!
wait $!
