#!/bin/bash
# Runs a command on one of the machines that run this: `quorumfs lock --value`. When that one ends,
# dies or is cut off, the next one is elected.
#
#   leader-election.sh LOCK VALUE COMMAND [ARGUMENT...]
#
# LOCK is a file of MOUNTPOINT/.quorum/locks. Others read VALUE there to find the leader. The command
# finds its fencing token in $TOKEN. When the lock is lost, the command is ended and the exit status
# is 1: start this again to campaign anew, as systemd does with Restart=always.
set -euo pipefail

# The program is $QUORUMFS, or the installed one, or the one that quickstart.sh has built.
places=$PATH:/usr/local/bin:$(dirname -- "$0")/../build/release/fs
quorumfs=${QUORUMFS:-$(PATH=$places command -v quorumfs || echo quorumfs)}

[ $# -ge 3 ] || { echo "usage: $0 LOCK VALUE COMMAND [ARGUMENT...]" >&2; exit 2; }
lock=$1
[[ $lock == /* ]] || lock=./$lock
# shellcheck disable=SC2016 # the inner shell expands it
exec "$quorumfs" lock "$lock" --value "$2" -- \
    bash -c 'export TOKEN=$QUORUMFS_TOKEN; exec -- "$@"' "$0" "${@:3}"
