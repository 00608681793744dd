#!/bin/bash
# Runs a command whenever something below a directory has changed, wherever in the cluster it was changed.
#
#   on-change.sh DIRECTORY COMMAND [ARGUMENT...]
#
# The command runs once at the beginning, then once after each burst of changes, and about once a
# second while changes keep coming. What it reads is at least as new as the change that woke it. If
# it fails, it is repeated until it succeeds, after pauses that grow from 1 to 32 seconds.
#
# While the tree is unmounted or has no majority, the script waits. Afterwards it runs the command
# once more, since a service may have found no files meanwhile. It needs inotifywait (package
# inotify-tools).
set -euo pipefail

[ $# -ge 2 ] || { echo "usage: $0 DIRECTORY COMMAND [ARGUMENT...]" >&2; exit 2; }
dir=$1
shift
stat -L -- "$dir" >/dev/null && [ -d "$dir" ] || { echo "on-change: $dir is not a directory that can be read" >&2; exit 1; }

[[ $dir == /* ]] || dir=$PWD/$dir

FUSE_TYPE=65735546
filesystem_type() { stat -f -c %t "$dir" 2>/dev/null; }
identity() { stat -L -c %d:%i "$dir" 2>/dev/null; }
give_up() {
    echo "on-change: $dir is no longer watched${1:+: $1}" >&2
    exit 1
}

# Sets `now` to the hundredths of a second since the boot.
read_clock() {
    read -r now _ </proc/uptime
    now=$((10#${now/./}))
}

# The root of the tree answers stat even without a majority.
is_readable() {
    [ -d "$dir" ] && { [ ! -e "$dir/.quorum/status" ] || read -r _ <"$dir/.quorum/revision"; }
} 2>/dev/null

# While the tree is away, its empty mount point must not pass for it.
is_back() {
    local type
    type=$(filesystem_type) && [[ $type == "$first_type" || $type == "$FUSE_TYPE" ]] && is_readable
}

# report_outages WATCHER: an outage causes no event, and may be over before the command ends, so this
# runs in the background. A slow answer counts too, since another program's read may have failed.
report_outages() {
    local began
    while sleep 0.5 && kill -0 "$1" && kill -0 $$; do
        read_clock
        began=$now
        is_readable && read_clock && ((now - began < 140)) || echo OUTAGE
    done
} 2>/dev/null

sum_directories() { find "$dir/" -name .quorum -prune -o -type d -readable -print 2>/dev/null | cksum || true; }

# If it fails, `cause` says why.
start_watch() {
    local line directories
    directories=$(sum_directories)
    cause="it cannot be read"
    watched=$(identity) || return
    exec {lines}< <(
        watcher=$BASHPID
        (cd / && report_outages "$watcher") &
        exec inotifywait -m -r --format %e -e close_write,create,delete,move,attrib,unmount "$dir" 2>&1
    )
    watcher=$!
    while read -r line <&"$lines"; do
        if [ "$line" = 'Watches established.' ]; then
            # inotifywait may miss a directory that appears while it starts.
            [ "$(sum_directories)" = "$directories" ] || is_incomplete=yes
            return 0
        fi
        [ "$line" = OUTAGE ] || cause=$line
    done
    return 1
}

stop_watch() {
    [ -n "$watcher" ] || return 0
    kill "$watcher" 2>/dev/null || true
    watcher=
    exec {lines}<&-
}

# Collects the events of a burst in `events`, for about a second at most.
read_burst() {
    local line status=0 seconds=1 deadline=
    events=
    while ((status == 0)); do
        read -r -t "$seconds" line <&"$lines" || status=$?
        ((status == 0 || status > 128)) || give_up
        events+=$line seconds=0.1
        read_clock
        ((now < ${deadline:=$((now + 90))})) || break
    done
}

# After a failure, `retry_at` says when the command is due again.
run() {
    if "$@"; then
        retry_at='' pause=1
    else
        echo "on-change: $1 failed with status $?; trying again in $pause s" >&2
        read_clock
        retry_at=$((now + pause * 100)) pause=$((pause < 32 ? pause * 2 : 32))
    fi
}

is_due() { [ -n "$events" ] || { [ -n "$retry_at" ] && ((now >= retry_at)); }; }

# In an outage the directory seems to be missing too, but then no directory above it is back.
was_removed() {
    local above=$dir
    [[ $events == *DELETE* ]] || return
    until [ -e "$above/" ]; do above=${above%/*}; done
    dir=$above/ is_back && [[ ! -e $dir && ! -L $dir ]]
}

# Runs the command when it is due, and returns when the watch may be lost. The kernel does not report
# the end of a mount that some process still uses, so the directory is compared as well.
#
# inotifywait cannot watch a private directory, and cp -a, tar and rsync open a copy only at the end.
# So for an ordinary user the watch begins again when the attributes of a directory change.
follow() {
    while read_burst && [[ $events != *UNMOUNT* ]]; do
        if [[ $events == *OUTAGE* || $(identity) != "$watched" ]] || ! is_readable; then
            is_incomplete=
            if was_removed; then run "$@"; fi
            return
        fi
        if [[ $EUID != 0 && $events == *ATTRIB,ISDIR* ]]; then is_incomplete=yes; fi
        [ -z "$is_incomplete" ] || return 0
        if is_due; then run "$@"; fi
    done
}

first_type=$(filesystem_type) || give_up "it cannot be read"
watcher='' failures=0
trap stop_watch EXIT
while true; do
    is_incomplete=
    if start_watch; then
        failures=0 pause=1
        run "$@" # from here on no change is missed, so the command may look
        follow "$@"
    else
        ((++failures < 3)) || give_up "$cause"
    fi
    stop_watch
    [ -n "$is_incomplete" ] || echo "on-change: $dir was unreadable, unmounted or replaced; waiting to watch it again" >&2
    until is_back; do sleep 0.5; done
    cd "$PWD" 2>/dev/null || true # the working directory may have been in the old mount
done
