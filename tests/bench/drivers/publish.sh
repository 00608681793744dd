#!/bin/sh
# publish.sh SOURCE MOUNTPOINT: a copy of a directory becomes one below published/ in one transaction, under a new name.
set -e
txn=$2/.quorum/txn/publish-$$
mkdir "$txn"
tar -c -b 256 -C "$1" --transform "s,^\.,published/$$," . >"$txn/tree.tar"
echo >"$txn/commit"
rmdir "$txn"
