#!/bin/bash
# huge_tmpdir.sh COMMAND...: if TMPDIR is /dev/shm, runs the command with a tmpfs of huge pages instead.
#
# Each start of a member reserves tens of megabytes, which takes twice as long with small pages.
# The tmpfs is in a mount namespace of its own, so it ends with the command.
set -eu
[[ ${TMPDIR:-} == /dev/shm && -e /sys/kernel/mm/transparent_hugepage/shmem_enabled ]] || exec "$@"
TMPDIR=$(mktemp -dt XXX) # short, since the paths of sockets are limited
trap 'rmdir "$TMPDIR"' EXIT
# shellcheck disable=SC2016 # the inner shell expands it
unshare --mount "$(dirname "$0")/apart.sh" \
    sh -c 'mount -t tmpfs -o huge=within_size tmpfs "$TMPDIR" && exec "$@"' sh "$@"
