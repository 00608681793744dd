#!/bin/bash
# A subscriber: runs a command once for every message that is published in a directory, in order, and resumes where it stopped.
#
#   subscribe.sh MOUNTPOINT TOPIC STATE COMMAND [ARGUMENT...]
#
# A message is a file of TOPIC (a directory below the mount point), whose name nobody used before:
#
#   echo "the message" > MOUNTPOINT/TOPIC/$(date +%s%N)-$HOSTNAME
#
# The command gets the message on its standard input, as it was when it was published, and its revision in $REVISION. STATE is a file that
# remembers the last revision that was handled; a command that fails ends the subscriber, and gets the same message again next time.
# Messages older than the first start are not handled. Exit status 3: messages have been compacted before they were handled.
set -euo pipefail

[ $# -ge 4 ] || { echo "usage: $0 MOUNTPOINT TOPIC STATE COMMAND [ARGUMENT...]" >&2; exit 2; }
quorum=$1/.quorum topic=$2 state=$3
shift 3
[ -s "$state" ] || cat "$quorum/revision" >"$state"
remember() { echo "$1" >"$state.new" && mv "$state.new" "$state"; }
fetch() { (umask 077 && cat "$quorum/at/$1" >"$state.message"); } # a restart would end an open file of at/

# A restart of the member can break a stream within a revision. The next stream begins with that
# revision again, and its lines that were handled are skipped.
last= handled=0
while :; do
    from=$(cat "$state")
    [ -z "$last" ] || from=$((last - 1))
    if ! { exec {events}<"$quorum/since/$from/$topic/.events"; } 2>/dev/null; then
        echo "subscribe: what followed revision $from is gone" >&2
        exit 3
    fi
    skip=$handled
    while IFS=$'\t' read -r -u "$events" rev event name _ 2>/dev/null; do
        ((skip-- <= 0)) || continue
        [ -z "$last" ] || [ "$last" = "$rev" ] || { remember "$last"; handled=0; } # all of that revision has been handled
        last=$rev handled=$((handled + 1))
        [ "$event" = put ] || continue
        printf -v name %b "$name" # not by $(...), which cuts newlines off the end
        fetch "$rev/$name" 2>/dev/null || fetch "$rev/$name"
        { rm "$state.message" && REVISION=$rev "$@"; } <"$state.message"
        [ "$rev" != "$(cat "$quorum/revision")" ] || remember "$rev" # nothing follows for now
    done
    exec {events}<&-
    [ -e "$quorum/status" ] || break # the member has stopped
done
[ -z "$last" ] || remember "$last"
