#!/bin/bash
# publish-memory.sh: what publishes of 30 MB add to the peak memory of the leader and of a follower,
# in a new cluster of three. Needs root, /dev/fuse, the ports 7391 to 7393 and a release build. Never
# fails on a figure.
set -eu
QUORUMFS=${QUORUMFS:-$(cd "$(dirname "$0")/../.." && pwd)/build/shipped/fs/quorumfs}
FILES=30 FILE_BYTES=1000000
export QUORUMFS_TIMEOUT=120s

WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/quorumfs-bench.XXXXXX")
daemons=()
stop_cluster() {
    ((${#daemons[@]} > 0)) || return 0
    kill -9 "${daemons[@]}"
    wait 2>/dev/null
    daemons=()
    umount -l m?
    rm -r d? key
}
trap 'stop_cluster; rm -rf --one-file-system "$WORK"' EXIT
trap 'exit 130' INT TERM

start_cluster() {
    local id end=$((SECONDS + 120))
    for id in 1 2 3; do
        "$QUORUMFS" init d$id --id $id --key key --election-timeout 5s \
            --cluster 1=127.0.0.1:7391,2=127.0.0.1:7392,3=127.0.0.1:7393
        "$QUORUMFS" mount d$id m$id -f 2>log$id &
        daemons+=($!)
    done
    until cat m{1,2,3}/.quorum/revision 2>/dev/null; do
        ((SECONDS < end))
        sleep 0.2
    done
    "$QUORUMFS" move-leader 1 --mount m1
    for id in 1 2 3; do
        rm -f token$id
        "$QUORUMFS" token create t$id --publish t$id -o token$id --mount m1
    done
} >/dev/null

by_mount() { "$QUORUMFS" publish source "m1/t$1"; }
by_token() { "$QUORUMFS" publish source "t$1" --token-file "token$1" --via 127.0.0.1:7391; }
peak_kib() { awk '$1 == "VmHWM:" { print $2 }' "/proc/${daemons[$1 - 1]}/status"; }
multiple() { awk "BEGIN { printf \"%.1f\", ($1) * 1024 / ($FILES * $FILE_BYTES) }"; }

measure() { # measure WAY COUNT
    local leader follower i publishers=()
    start_cluster
    leader=$(peak_kib 1) follower=$(peak_kib 2)
    for i in $(seq "$2"); do
        "by_$1" "$i" >/dev/null &
        publishers+=($!)
    done
    for i in "${publishers[@]}"; do wait "$i"; done
    ls m2 >/dev/null # it has applied all
    echo "| $2 by $1 | $(multiple "$(peak_kib 1) - $leader") | $(multiple "$(peak_kib 2) - $follower") |"
    stop_cluster
}

cd "$WORK"
mkdir source m{1,2,3}
for i in $(seq $FILES); do head -c $FILE_BYTES /dev/urandom >"source/$i"; done
echo '| publishes at once | leader, as a multiple of one publish | follower |'
echo '| --- | --- | --- |'
for way in mount token; do
    measure $way 1
    measure $way 3
done
