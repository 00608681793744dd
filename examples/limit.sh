#!/bin/bash
# Runs a command when fewer than N of that name run in the whole cluster: `quorumfs lock --limit`.
#
#   limit.sh LOCK N COMMAND [ARGUMENT...]
#
# LOCK is a name in MOUNTPOINT/.quorum/locks. Commands get their places in the order of arrival. A
# command is ended when its place is lost, or when this script is killed.
set -euo pipefail

# The program is $QUORUMFS, or the installed one, or the one that quickstart.sh has built.
places=$PATH:/usr/local/bin:$(dirname -- "$0")/../build/release/fs
quorumfs=${QUORUMFS:-$(PATH=$places command -v quorumfs || echo quorumfs)}

[ $# -ge 3 ] || { echo "usage: $0 LOCK N COMMAND [ARGUMENT...]" >&2; exit 2; }
lock=$1
[[ $lock == /* ]] || lock=./$lock
exec "$quorumfs" lock "$lock" --limit "$2" -- "${@:3}"
