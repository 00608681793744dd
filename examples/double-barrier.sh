#!/bin/bash
# A double barrier: N processes, on any machines, begin a command together, and go on together when
# all of them have finished it. It needs inotifywait.
#
#   double-barrier.sh LOCK N COMMAND [ARGUMENT...]
#
# LOCK is a name in MOUNTPOINT/.quorum/locks that serves for one meeting, say with the number of a
# build in it. If a process dies before all have come, the others wait for another in its place. One
# that dies later counts as done, as does one whose machine is down or cut off for longer than
# session-ttl. All go on waiting while a daemon restarts, and while there is no majority. The exit
# status is the command's.
#
# Each process takes one of the locks LOCK.1 to LOCK.N, and writes there how far it is: come, all
# (have come, as it has seen), begun, done. A lock ends with its mount, so until its command has
# ended, each process also holds a lease, which does not.
set -euo pipefail

[ $# -ge 3 ] || { echo "usage: $0 LOCK N COMMAND [ARGUMENT...]" >&2; exit 2; }
[[ $2 =~ ^[1-9][0-9]{0,3}$ ]] || { echo "$0: bad number \"$2\" of processes: allowed is 1 to 9999" >&2; exit 2; }
lock=$(realpath -m -- "$1") n=$2
shift 2
quorum=${lock%/locks/*}
prefix=meeting-$(sha256sum <<<"${lock##*/}" | cut -c 1-32)
places=()
for i in $(seq "$n"); do places+=("$lock.$i"); done

take_place() {
    local status
    written='' mine=''
    for place in "${places[@]}"; do
        exec 8<"$place" || return
        flock -n -E 100 8 && mine=$place && return
        status=$?
        [ $status = 100 ] || return $status
    done
    echo "double-barrier: all $n places of $lock are taken" >&2
    exit 1
}

say() { # say STEP: takes a place again if the lock was lost
    { read -r _ <"$quorum/revision"; } 2>/dev/null || return
    { [ -n "$mine" ] && flock -n 8 2>/dev/null; } || take_place || return
    [ "$written" = "$1" ] || { echo "$1" >"$mine" && written=$1; }
}

said() { cat "${places[@]}" | paste -sd' '; } # a place that nobody has says nothing; fails without a quorum
all_have_come() { local all; all=$(said) && { [ "$(wc -w <<<"$all")" = "$n" ] || [[ $all == *begun* || $all == *done* ]]; }; }
all_know() { local all; all=$(said) && [[ $all != *come* ]]; } # else one that begins and dies at once would be waited for
all_are_done() {
    local all leases
    all=$(said) && [[ $all != *come* && $all != *all* && $all != *begun* ]] || return
    rmdir "$lease" 2>/dev/null # The first try may have met an outage.
    leases=$(ls "$quorum/leases") && [[ $leases != *"$prefix"* ]]
}

step() { # step STEP CONDITION: what was written before the watch stood is seen after a second
    until say "$1" && "$2"; do
        inotifywait -q -q -t 1 -e close_write "${places[@]}" 8<&- || [ $? = 2 ] || sleep 1
    done
}

take_place
lease=$(mktemp -d "$quorum/leases/$prefix-XXXXXX")
{
    while kill -0 $$; do sleep 1 >"$lease/alive" || sleep 0.5; done
    rmdir "$lease"
} &>/dev/null 8<&- &
trap 'rmdir "$lease" 2>/dev/null || true' EXIT
read -r ttl <"$quorum/config/session-ttl"
echo "$ttl" >"$lease/ttl"

step come all_have_come
step all all_know
step begun true
status=0
"$@" 8<&- || status=$?
rmdir "$lease" || echo "double-barrier: the others may have gone on before the command ended" >&2
step 'done' all_are_done
exit $status
