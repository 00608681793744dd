#!/bin/bash
# follow.sh [ROUNDS]: what one changed file among 10,000 costs `quorumfs follow`, with the files in
# 1, 100 and 1,000 directories. The copy is below TMPDIR (/var/tmp). Needs root, /dev/fuse and a
# release build. Never fails on a figure.
set -eu
ROUNDS=${1:-9}
QUORUMFS=${QUORUMFS:-$(cd "$(dirname "$0")/../.." && pwd)/build/shipped/fs/quorumfs}

WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/quorumfs-bench.XXXXXX")
MNT=$WORK/mnt follower=
clean_up() {
    [ -z "$follower" ] || kill "$follower"
    umount -l "$MNT" || true
    rm -rf --one-file-system "$WORK"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
processor_ms() { awk '{ print int($1 / 1e6) }' "/proc/$follower/schedstat"; }
median() { printf '%s\n' "$@" | sort -n | sed -n "$((($# + 1) / 2))p"; }

# The follower has done all its work when it waits for the next change.
await_rest() {
    until [[ $(<"/proc/$follower/wchan") == *poll* ]]; do sleep 0.05; done
}

# measure DIRECTORIES
measure() {
    local tree=$MNT/in$1 dirs=(.) delays=() costs=() i began used
    [ "$1" = 1 ] || mapfile -t dirs < <(seq -f 'd%g' "$1")
    mkdir -p "${dirs[@]/#/$WORK/src$1/}"
    for ((i = 0; i < 10000; i++)); do printf '%256d' $i >"$WORK/src$1/${dirs[i % $1]}/f$i.conf"; done
    "$QUORUMFS" publish "$WORK/src$1" "$tree" >/dev/null

    exec 3< <(exec "$QUORUMFS" follow "$tree" "$WORK/live$1")
    follower=$!
    read -r -u 3
    await_rest
    for ((i = 0; i < ROUNDS; i++)); do
        used=$(processor_ms)
        echo changed >"$tree/${dirs[i % $1]}/f$i.conf"
        began=$(now_ms)
        read -r -u 3 # "revision N is in use"
        delays+=($(($(now_ms) - began)))
        await_rest
        costs+=($(($(processor_ms) - used)))
    done
    kill "$follower"
    follower=
    echo "directories: $1; in use after $(median "${delays[@]}") ms; processor time $(median "${costs[@]}") ms"
}

mkdir "$MNT"
"$QUORUMFS" mount "$WORK/data" "$MNT" >/dev/null
for directories in 1 100 1000; do measure "$directories"; done
