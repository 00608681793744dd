#!/bin/bash
# follow.sh [ROUNDS [DIRECTORIES...]]: what one changed file among 2,000 and among 20,000 costs
# `quorumfs follow` and its member, with the files in 1, 100 and 1,000 directories. The copy is below
# TMPDIR (/var/tmp). Needs root, /dev/fuse, the port PORT (7399) and a release build. Never fails on a
# figure.
set -eu
ROUNDS=${1:-9} DIRECTORIES=${*:2}
QUORUMFS=${QUORUMFS:-$(cd "$(dirname "$0")/../.." && pwd)/build/shipped/fs/quorumfs}

WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/quorumfs-bench.XXXXXX")
MNT=$WORK/mnt follower=
clean_up() {
    [ -z "$follower" ] || kill "$follower"
    "$QUORUMFS" stop "$MNT" >/dev/null || umount -l "$MNT" || true
    rm -rf --one-file-system "$WORK"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
processor_us() { awk '{ ns += $1 } END { print int(ns / 1e3) }' "/proc/$1"/task/*/schedstat; }
median() { printf '%s\n' "$@" | sort -n | sed -n "$((($# + 1) / 2))p"; }

# The follower has done all its work when it waits for the next change.
await_rest() {
    until [[ $(<"/proc/$follower/wchan") == *poll* ]]; do sleep 0.05; done
}

fill() { # fill FILES DIRECTORIES
    local i
    path=in$1-$2 dirs=(.)
    [ "$2" = 1 ] || mapfile -t dirs < <(seq -f 'd%g' "$2")
    mkdir -p "${dirs[@]/#/$WORK/$path/}"
    for ((i = 0; i < $1; i++)); do
        printf '%256d' $i >"$WORK/$path/${dirs[i % $2]}/f$i.conf"
        # One transaction cannot have them all.
        ((i != 10000 && i != $1 - 1)) || "$QUORUMFS" publish "$WORK/$path" "$MNT/$path" >/dev/null
    done
    "$QUORUMFS" token create "$path" --read "$path" -o "$WORK/$path.token" --mount "$MNT" >/dev/null
}

measure() { # measure NAME PATH [OPTION...]
    local delays=() own=() members=() i began used member_used
    exec 3< <(exec "$QUORUMFS" follow "$2" "$WORK/live" --state "$WORK/state" "${@:3}" \
        2> >(grep -vE 'there is no (check|reload)' >&2))
    follower=$!
    read -r -u 3
    await_rest
    for ((i = 0; i < ROUNDS; i++)); do
        used=$(processor_us $follower) member_used=$(processor_us "$member")
        echo "$1" >"$MNT/$path/${dirs[i % ${#dirs[@]}]}/f$i.conf"
        began=$(now_ms)
        read -r -u 3 # "revision N is in use"
        delays+=($(($(now_ms) - began)))
        await_rest
        own+=($(($(processor_us $follower) - used)))
        members+=($(($(processor_us "$member") - member_used)))
    done
    kill "$follower"
    wait "$follower" || true
    follower=
    rm -rf "$WORK"/{live,state}
    row "$directories" "$files" "$1" "$(median "${delays[@]}")" "$(median "${own[@]}")" "$(median "${members[@]}")"
}

row() { printf '%11s %6s  %-15s %16s %16s %14s\n' "$@"; }

mkdir "$MNT"
"$QUORUMFS" init "$WORK/data" --closed yes --listen "127.0.0.1:${PORT:-7399}" >/dev/null
"$QUORUMFS" mount "$WORK/data" "$MNT" >/dev/null
member=$(sed -n 's/^pid: *//p' "$MNT/.quorum/status")
row directories files follower 'in use after, ms' 'follower, CPU us' 'member, CPU us'
for directories in ${DIRECTORIES:-1 100 1000}; do
    for files in 2000 20000; do
        fill $files "$directories"
        measure '--plain, mount' "$MNT/$path" --plain
        measure '--plain, token' "$path" --plain --token-file "$WORK/$path.token"
        measure 'links, mount' "$MNT/$path"
    done
done
