#!/bin/bash
# Rolls a directory of the tree back to an earlier revision, in one revision: readers see the directory of now or the one of then, whole.
#
#   rollback.sh DIRECTORY [REVISION | head-N | TIME]
#
# Without a revision it shows what the last changes below the directory were, and what to type. REVISION is a number, head-N the
# revision N before the current one, TIME like 2026-11-22T10:00:00Z (UTC). What differs is written, and what was not there then is deleted; all of it
# stays in history, so this can be rolled back as well, and it says how. If somebody else has changed there what this has looked at meanwhile, nothing
# changes and the exit status is 1: look again, and try again. Needs rsync.
set -euo pipefail

usage() {
    echo "usage: $0 DIRECTORY [REVISION | head-N | TIME]" >&2
    exit 2
}

fail() {
    echo "rollback: $*" >&2
    exit 1
}

[ $# -ge 1 ] && [ $# -le 2 ] || usage
[ -d "$1" ] || fail "$1 is not a directory"
IFS= read -r -d '' dir < <(realpath -z -- "$1") # not by $(...), which cuts newlines off the end
root=$dir
until [ -e "$root/.quorum/revision" ]; do
    [ "$root" != / ] || fail "$dir is not on a quorumfs"
    root=${root%/*}
    root=${root:-/}
done
path=${dir#"$root"}
[ -n "$path" ] || fail "the root itself cannot be renamed: copy what you need from $root/.quorum/at"

if [ $# = 1 ]; then
    echo "the last changes below $dir:"
    compacted=$(cat "$root/.quorum/compact")
    timeout 2 cat "$root/.quorum/since/$((compacted > 0 ? compacted : 1))$path/.events" | tail -n 10 || true
    echo "to undo the last one: $0 $1 REVISION, with the revision before it"
    exit 0
fi

old=$root/.quorum/at/$2$path
[ -d "$old" ] || fail "$(ls -d "$old" 2>&1 >/dev/null || echo "there was no such directory"): at $2"
rev=$(basename "$(cd "$root/.quorum/at/$2" && pwd -P)")
txn=$(mktemp -d "$root/.quorum/txn/rollback-XXXXXX")
trap 'rmdir "$txn"' EXIT
now=$(cat "$root/.quorum/revision")
old=$root/.quorum/at/$rev
# By default rsync takes two times within one second for the same. A directory whose time it does not set gets that of the commit.
copy() { rsync -aX --modify-window=-1 "$@" "$old$path/" "$txn/tree$path/"; }
# rsync takes away what has come since, and mends what differs. Files that are gone come back as one archive.
copy --checksum --delete --existing
names() { (cd "$1" && find ".$path" -print0 | LC_ALL=C sort -z); }
LC_ALL=C comm -z -23 <(names "$old") <(names "$txn/tree") |
    tar -c -b 256 --format=posix --xattrs --numeric-owner -C "$old" --no-recursion --null -T - >"$txn/tree.tar" ||
    fail "nothing was changed: $(cat "$txn/status")"
copy --size-only # the times of directories and symbolic links
/bin/echo >"$txn/commit" || fail "nothing was changed: $(cat "$txn/status")"
echo "$dir is as of revision $rev; to undo this: $0 $1 $now"
