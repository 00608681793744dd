#!/bin/bash
# Runs a command whenever something below a directory has changed, wherever in the cluster it was changed.
#
#   on-change.sh DIRECTORY COMMAND [ARGUMENT...]
#
# The command runs once at the beginning, and then once after each burst of changes. inotify is a hint: what counts is what the command then
# reads, which is at least as new as the change that woke it. Needs inotifywait (package inotify-tools).
#
# A watch ends with its mount, as when the member stops. The script then waits until the
# directory is back, watches it again, and runs the command once more.
set -euo pipefail

[ $# -ge 2 ] || { echo "usage: $0 DIRECTORY COMMAND [ARGUMENT...]" >&2; exit 2; }
dir=$1
shift
[ -d "$dir" ] || { echo "on-change: $dir is not a directory" >&2; exit 1; }

[[ $dir == /* ]] || dir=$PWD/$dir

FUSE_TYPE=65735546
filesystem_type() { stat -f -c %t "$dir" 2>/dev/null; }
identity() { stat -L -c %d:%i "$dir" 2>/dev/null; }
run() { "$@" || echo "on-change: $1 failed with status $?" >&2; }
give_up() {
    echo "on-change: $dir is no longer watched${1:+: $1}" >&2
    exit 1
}

# While the tree is away, its empty mount point must not pass for it.
is_back() {
    local type
    type=$(filesystem_type) && [[ $type == "$first_type" || $type == "$FUSE_TYPE" ]]
}

start_watch() {
    local line said=
    watched=$(identity) || give_up "it cannot be read"
    exec {lines}< <(exec inotifywait -m -r --format %e \
        -e close_write,create,delete,move,attrib,unmount "$dir" 2>&1)
    watcher=$!
    while read -r line <&"$lines"; do
        [ "$line" != 'Watches established.' ] || return 0
        said=$line
    done
    give_up "$said"
}

# Reads a burst. `events` gets its last line or its UNMOUNT, and is empty after a quiet second.
read_burst() {
    local line status=0 seconds=1
    events=
    while ((status == 0)); do
        read -r -t "$seconds" line <&"$lines" || status=$?
        [[ $events == *UNMOUNT* ]] || events=${line:-$events}
        seconds=0.1
    done
    ((status > 128)) || give_up
}

# Runs the command after each burst, and returns when the watch is lost. The kernel does not report
# the end of a mount that some process still uses, so the directory is compared as well.
follow() {
    local now
    while read_burst && [[ $events != *UNMOUNT* ]]; do
        if now=$(identity) && [ "$now" != "$watched" ]; then return; fi
        [ -z "$events" ] || run "$@"
    done
}

first_type=$(filesystem_type) || give_up "it cannot be read"
watcher=
trap '[ -z "$watcher" ] || kill "$watcher" 2>/dev/null' EXIT
while true; do
    start_watch
    run "$@" # from here on no change is missed, so the command may look
    follow "$@"
    kill "$watcher" 2>/dev/null || true
    watcher=
    exec {lines}<&-
    echo "on-change: $dir was unmounted or replaced; waiting to watch it again" >&2
    until is_back; do sleep 0.5; done
    cd "$PWD" 2>/dev/null || true # the working directory may have been in the old mount
done
