#!/bin/bash
# Puts a directory or a file back as it was, in one revision: `quorumfs rollback`.
#
#   rollback.sh PATH [REVISION | head-N | TIME]
#
# Without a revision it shows the last changes of PATH. TIME is like 2026-11-22T10:00:00Z; without a
# zone it is UTC. It says how to undo the rollback. If somebody else changes PATH meanwhile, nothing
# changes and the exit status is 1.
set -euo pipefail

# The program is $QUORUMFS, or the installed one, or the one that quickstart.sh has built.
places=$PATH:/usr/local/bin:$(dirname -- "$0")/../build/release/fs
quorumfs=${QUORUMFS:-$(PATH=$places command -v quorumfs || echo quorumfs)}

[[ $# == [12] && $1 ]] || { echo "usage: $0 PATH [REVISION | head-N | TIME]" >&2; exit 2; }
IFS= read -r -d '' path < <(realpath -mz -- "$1") # not by $(...), which cuts newlines off the end

if [ $# = 1 ]; then
    echo "the last changes below $path, newest first:"
    "$quorumfs" log --last 10 "$path"
    echo "to undo the last one: $0 $1 REVISION, with the revision before it"
    exit 0
fi

said=$(TZ=UTC "$quorumfs" rollback --json -- "$path" "$2")
[[ $said =~ \"from_revision\":([0-9]+),\"previous_revision\":([0-9]+) ]]
echo "$path is as of revision ${BASH_REMATCH[1]}; to undo this: $0 $1 ${BASH_REMATCH[2]}"
