#!/bin/bash
# alone.sh COMMAND...: runs a test with mounts and a loopback network of its own.
#
# A container that starts beside the test then gets no copy of its mounts, which would keep its
# daemons alive after umount. No other program can have one of its ports. Only root can make
# namespaces; the tests that need no root run without them.
set -eu
[ "$EUID" = 0 ] || exec "$@"
# shellcheck disable=SC2016 # the inner shell expands it
exec unshare --mount --net --propagation private -- \
    sh -c 'ip link set lo up && exec "$@"' sh "$(dirname "$0")/apart.sh" "$@"
