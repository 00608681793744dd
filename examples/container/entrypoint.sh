#!/bin/sh
# What the container runs. The settings of the machine come from variables QUORUMFS_NAME.
#
#   DATA     the data directory (default /var/lib/quorumfs/data, on a volume)
#   MOUNT    the mount point (default /mnt/q). The host and other containers see the tree if the
#            directory above it is bound with shared propagation.
#   OPTIONS  more mount options, like protect
#   ROLE     hands the container to supervise.sh, which never founds a cluster by itself
#   INIT     without ROLE: words for `quorumfs init`, which runs whenever there is no data
#
# Without ROLE, the argument `serve` mounts nothing and serves etcd's API.
set -eu
data=${DATA:-/var/lib/quorumfs/data} mount=${MOUNT:-/mnt/q} quorumfs=${QUORUMFS:-quorumfs}

[ -z "${ROLE:-}" ] || exec "$(dirname "$0")/supervise.sh"

if [ "${1:-}" != serve ]; then
    mkdir -p "$mount" 2>/dev/null || true # mkdir cannot look at a dead mount
    case ,${OPTIONS:-}, in *,protect,*) "$quorumfs" protect "$mount" ;; esac
fi
case ${INIT:-} in *--cluster*)
    echo "warning: members with INIT found an empty tree if most of them lose their data." \
        "Set ROLE in its place: see \"Containers\" in quorumfs(7)." >&2
    ;;
esac
# The file `init` is left by a container that was ended while it made the directory.
if { [ ! -e "$data/CURRENT" ] || [ -e "$data/init" ]; } && [ -n "${INIT:-}" ]; then
    # shellcheck disable=SC2086 # the words are meant to be split
    "$quorumfs" init "$data" $INIT
fi
[ "${1:-}" != serve ] || exec "$quorumfs" serve -o "nocreate${OPTIONS:+,$OPTIONS}" "$data"
exec "$quorumfs" mount -f -o "nocreate${OPTIONS:+,$OPTIONS}" "$data" "$mount"
