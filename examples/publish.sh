#!/bin/bash
# Publishes a directory: a directory of the tree becomes a copy of it in one revision. Readers anywhere see all of the old one or all of the new.
#
#   publish.sh SOURCE MOUNTPOINT PATH
#
# PATH is below the mount point. If somebody else has changed there what this has looked at meanwhile, nothing changes and the exit
# status is 1: look again, and try again.
set -euo pipefail

[ $# -eq 3 ] || { echo "usage: $0 SOURCE MOUNTPOINT PATH" >&2; exit 2; }
src=$1 mnt=$2 path=$3
txn=$(mktemp -d "$mnt/.quorum/txn/publish-XXXXXX")
trap 'rmdir "$txn"' EXIT
mkdir -p "$txn/tree/$path"

names() { (cd "$1" && find . -mindepth 1 -printf '%y %P\0' | LC_ALL=C sort -z); } # each with its type
# What SOURCE does not have, or has as something else, goes.
LC_ALL=C comm -z -13 <(names "$src") <(names "$txn/tree/$path") | cut -z -c3- | (cd "$txn/tree/$path" && xargs -0 -r rm -rf --)
# A file with the same content stays as it is, also its time, so only what differs gets a new version.
prefix=$(printf %s/ "$path" | sed 's/[\\&,]/\\&/g') # the slash keeps newlines at the end
if ! tar -c -b 256 --format=posix --pax-option=delete=atime,delete=ctime --xattrs --numeric-owner --hard-dereference -C "$src" --transform "flags=r;s,^\.,$prefix," . >"$txn/tree.tar" || ! /bin/echo >"$txn/commit"; then
    echo "publish: not done: $(cat "$txn/status")" >&2
    exit 1
fi
cat "$txn/status"
