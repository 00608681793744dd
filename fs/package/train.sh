#!/bin/bash
# train.sh PROGRAM ETCDLOAD: gives three members everyday work, so that a program that was built
# with -fprofile-generate writes its profile. It needs root, and runs at the top of the source.
set -euo pipefail
if [ $$ != 1 ]; then # mounts, ports and processes end with these namespaces
    exec unshare --mount --net --pid --fork --mount-proc --kill-child -- "$0" "$@"
fi
quorumfs=$(realpath "$1") etcdload=$(realpath "$2") source=$PWD
ip link set lo up
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
cd "$work"

use_files() { # use_files N
    local i writer writers=()
    cp -r "$source/replica" "copy$1"
    rsync -a "$source/store" "synced$1"
    "$quorumfs" publish "$source/fs/cmd" "$PWD/published$1"
    grep -rc include .
    ls -lR
    for i in {1..300}; do
        echo "$i" >"file$((i % 20))"
        cat file1
        echo "$i" >>log
    done
    for writer in {1..16}; do
        for i in {1..100}; do echo "$i" >"own$writer"; done &
        writers+=($!)
    done
    for writer in "${writers[@]}"; do wait "$writer"; done
    for i in {1..30}; do flock lock true; done
    rm -r "copy$1"
}

use_api() { # use_api ADDRESS
    "$etcdload" txn -d 1 "$1"
    "$etcdload" range -d 0.5 "$1"
    "$etcdload" busy -d 1 "$1"
    "$etcdload" watch -n 20 -c 20 -d 1 "$1"
}

daemons=()
for n in 1 2 3; do
    mkdir "mount$n"
    "$quorumfs" init "data$n" --id $n --cluster 1=127.0.0.1:7401,2=127.0.0.1:7402,3=127.0.0.1:7403
    "$quorumfs" mount -f "data$n" "mount$n" --etcd "http://127.0.0.1:237$n" &
    daemons+=($!)
done
for n in 1 2 3; do "$quorumfs" status "$work/mount$n" --wait --timeout 1m; done
"$etcdload" fill -n 50 127.0.0.1:2371 >/dev/null # `range` expects all keys, however slow the machine is
for n in 1 2 3; do
    (cd "mount$n" && use_files $n)
    use_api "127.0.0.1:237$n"
done >/dev/null
for n in 1 2 3; do # only a clean end writes the profile
    umount "mount$n"
    wait "${daemons[n - 1]}"
done
