#!/bin/bash
# A job of cron that runs on one machine: put the same line into the crontab of all of them.
#
#   cron-once.sh MOUNTPOINT NAME SECONDS COMMAND [ARGUMENT...]
#
#   7 2 * * *  root  /usr/share/doc/quorumfs/examples/cron-once.sh /mnt/q nightly 86400 /usr/local/bin/nightly
#
# Time is cut into slices of SECONDS, and in each slice the command runs at most once in the cluster, on whichever machine comes first. It does not run
# twice at the same time, unless the machine that runs it is cut off for longer than session-ttl, or its mount ends; a restart with `linger` does no
# harm. The command is killed with this script. When it fails, or its machine dies, the next slice is the next try. Without a majority, the script
# fails and runs nothing. MOUNTPOINT/cron/NAME has the last slice that was begun, and its mtime says when.
# A change of SECONDS begins a new slice, and so does the end of a day that summer time has shortened.
# For the job of an ordinary user, root first creates that file: install -D -o USER -m 644 /dev/null MOUNTPOINT/cron/NAME
set -euo pipefail

[ $# -ge 4 ] || { echo "usage: $0 MOUNTPOINT NAME SECONDS COMMAND [ARGUMENT...]" >&2; exit 2; }
[[ $3 =~ ^[1-9][0-9]{0,14}$ ]] || { echo "$0: bad time \"$3\": allowed is a number of seconds" >&2; exit 2; }
mnt=$1 name=$2 period=$3 now=$(date +%s)
slice=$((now / period))
skew=300 # seconds by which the clocks of the machines may differ
shift 3

# has_run RECORD: whether the job has been begun in this slice, or in a later one while this script waited for the lock.
has_run() {
    local last begun
    last=$(cat "$1" 2>/dev/null) || return 1
    [[ $last =~ ^(0|[1-9][0-9]{0,17})$ ]] && ((last >= slice)) || return 1
    if ((last > ($(date +%s) + skew) / period)); then
        echo "$0: the last run of \"$name\" does not count: it had a shorter period, or a clock that was ahead" >&2
        return 1
    fi
    begun=$(stat -c %Y "$1")
    ((period < 86400 || now - begun < period - 3600 - skew)) || [ "$(date -d "@$begun" +%z)" = "$(date -d "@$now" +%z)" ]
}

cannot_record() {
    ((EUID == 0)) || printf '%s: if this user may not write the record, let root type: install -D -o %d -m 644 /dev/null %q\n' \
        "$0" "$EUID" "$mnt/cron/$name" >&2
    exit 1
}

exec 9<"$mnt/.quorum/locks/cron-$name"
flock 9 # until whoever runs it has ended
mkdir -p "$mnt/cron" || cannot_record
txn=$(mktemp -d "$mnt/.quorum/txn/cron-XXXXXX")
trap 'rmdir "$txn"' EXIT
if has_run "$txn/tree/cron/$name"; then exit 0; fi
echo "$slice" >"$txn/tree/cron/$name" || cannot_record
[ ! -O "$txn/tree/cron/$name" ] || touch -d "@$now" "$txn/tree/cron/$name" # only its owner may choose the time
echo >"$txn/commit" # fails when somebody else has begun one since we looked, although we had the lock
trap - EXIT
rmdir "$txn"
setpriv --pdeathsig KILL -- "$@" 9<&-
