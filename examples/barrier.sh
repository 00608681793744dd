#!/bin/bash
# A barrier: wherever they run, all wait while it is closed, and go on together when it is opened.
#
#   barrier.sh LOCK close COMMAND [ARGUMENT...]    closed for as long as the command runs
#   barrier.sh LOCK wait                           returns with status 0 when it is open
#
# LOCK is a file of MOUNTPOINT/.quorum/locks. The barrier also opens when the command fails, when
# this script is killed, or when its machine is down or cut off for longer than session-ttl.
# It stays closed while a daemon restarts, and while there is no majority. `close` has the exit
# status of the command, or 1 if the barrier may have opened early. `wait` fails if its mount ends.
#
# `close` holds the lock exclusively, and `wait` asks for a share of it. A lock ends with its mount,
# so `close` also holds a lease, which does not.
set -euo pipefail

usage() { echo "usage: $0 LOCK close COMMAND [ARGUMENT...] | $0 LOCK wait" >&2; exit 2; }
die() { echo "barrier: $1" >&2; exit 1; }

case ${2:-}:$# in
close:2) usage ;;
close:*) mode=--exclusive ;;
wait:*) mode=--shared ;;
*) usage ;;
esac
lock=$(realpath -m -- "$1")
shift 2
if [[ $lock != */.quorum/locks/* ]]; then # An ordinary file has only its lock.
    [ $mode = --exclusive ] || set -- true
    exec flock $mode --close "$lock" "$@"
fi
quorum=${lock%/locks/*}
prefix=barrier-$(sha256sum <<<"${lock##*/}" | cut -c 1-32)

pause() {
    [ -e "$quorum/status" ] || die "no tree is mounted on ${quorum%/*}"
    sleep 0.5
}

wait_for_majority() { until cat "$quorum/revision" &>/dev/null; do pause; done; }

# Before Linux 6.9, a restart of the daemon fails the wait for a lock.
take_lock() {
    for _ in {1..10}; do
        wait_for_majority
        if exec 9<"$lock" && flock $mode 9; then return; fi
    done
    die "cannot take $lock"
}

take_lock
until leases=$(ls "$quorum/leases" 2>/dev/null) && [[ $leases != *"$prefix"* ]]; do pause; done
[ $mode = --exclusive ] || exit 0

lease=$(mktemp -d "$quorum/leases/$prefix-XXXXXX")
{
    while kill -0 $$; do sleep 1 >"$lease/alive" || sleep 0.5; done
    rmdir "$lease"
} &>/dev/null 9<&- &
trap 'rmdir "$lease" 2>/dev/null || true' EXIT
cat "$quorum/config/session-ttl" >"$lease/ttl"
status=0
"$@" 9<&- || status=$?
wait_for_majority
rmdir "$lease" || die "$lock may have opened before the command ended"
exit $status
