#!/bin/bash
# installed.sh: the quorumfs in the PATH mounts, is followed, and keeps its data. It runs as root in
# a bare system, and so uses only Debian's essential packages.
set -euo pipefail
trap 'echo "installed.sh: line $LINENO has failed: $BASH_COMMAND" >&2' ERR
cd "$(mktemp -d)"

quorumfs mount --linger 30s data mnt
echo hello >mnt/greeting
cp mnt/greeting mnt/copy # a newer libfuse knows a newer request for this
[ "$(cat mnt/copy)" = hello ]
(exec 9<>mnt/copy && flock 9 && echo HELLO >&9 && exec cp mnt/copy mnt/greeting)
[ "$(cat mnt/greeting)" = HELLO ]

# The README's demo. Only some of the bare systems have inotifywait.
echo 4 >mnt/workers
if command -v inotifywait >/dev/null; then
    inotifywait -t 60 -e close_write mnt/workers 2>&1 |
        { grep -q 'Watches established' && echo 8 >mnt/workers && grep CLOSE_WRITE; }
fi
mkdir mnt/.quorum/leases/web
echo 10.0.0.7:80 >mnt/.quorum/leases/web/keys/web1
[ "$(cat mnt/web1)" = 10.0.0.7:80 ]
echo 3 >mnt/.quorum/leases/web/ttl
timeout 120 sh -c 'while [ -e mnt/web1 ]; do sleep 0.2; done'
flock mnt/deploy.lock echo deploying

mkdir conf
echo 'port 80' >conf/site
quorumfs publish conf mnt/conf
quorumfs follow mnt/conf live --once
cmp conf/site live/site
quorumfs stop mnt
quorumfs check data >/dev/null

quorumfs mount data mnt
cmp conf/site mnt/conf/site
quorumfs stop mnt
echo "== $(command -v quorumfs) works on Debian $(</etc/debian_version), $(uname -m)"
