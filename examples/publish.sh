#!/bin/bash
# Makes a directory of the tree a copy of SOURCE, in one revision: `quorumfs publish`.
#
#   publish.sh SOURCE MOUNTPOINT PATH
#
# PATH is below the mount point. It prints "committed REVISION". If somebody else changes PATH
# meanwhile, nothing changes and the exit status is 1.
set -euo pipefail

# The program is $QUORUMFS, or the installed one, or the one that quickstart.sh has built.
places=$PATH:/usr/local/bin:$(dirname -- "$0")/../build/release/fs
quorumfs=${QUORUMFS:-$(PATH=$places command -v quorumfs || echo quorumfs)}

[ $# -eq 3 ] || { echo "usage: $0 SOURCE MOUNTPOINT PATH" >&2; exit 2; }
mnt=$2
[[ $mnt == /* ]] || mnt=./$mnt
"$quorumfs" publish --json --mount "$2" -- "$1/." "$mnt/$3" | sed -E 's/^\{"revision":([0-9]+).*/committed \1/'
