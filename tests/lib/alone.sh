#!/bin/bash
# alone.sh COMMAND...: runs a test with mounts, a loopback network and a /var/lib of its own.
#
# A container that starts beside the test then gets no copy of its mounts, which would keep its
# daemons alive after umount. No other program can have one of its ports. Namespaces need the
# capabilities SYS_ADMIN and NET_ADMIN, and iproute2. The quick tests also run without them.
set -eu
# shellcheck source=tests/lib/machine.bash
. "${0%/*}/machine.bash"
if ! has_capability 21 || ! has_capability 12 || ! command -v ip >/dev/null || ! can_unshare_mounts; then
    exec "$@"
fi
export QFS_ALONE=1
unset https_proxy HTTPS_PROXY # no proxy is in that network
# shellcheck disable=SC2016 # the inner shell expands it
exec unshare --mount --net --propagation private -- \
    sh -c 'ip link set lo up && "$0/apart.sh" "$0/own_var_lib.sh" && exec "$@"' "$(dirname "$0")" "$@"
