#!/bin/bash
# three.sh BUILD | PACKAGE.deb: runs three.py with that Debian package, or with one of that build.
# The guests share a bridge in a new network namespace, so they reach only each other.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/guest/cache.bash
. "$here/cache.bash"

[[ $# = 1 && -e $1 ]] || die "usage: three.sh BUILD | PACKAGE.deb"
system=$("$here/debian.sh")
work=$(mktemp -d --tmpdir quorumfs-guest.XXXXXX)
trap 'rm -rf "$work"' EXIT
if [ -d "$1" ]; then
    cpack -G DEB --config "$1/CPackConfig.cmake" -B "$work"
else
    cp -- "$1" "$work/quorumfs.deb"
fi
cd "$work"
unshare --mount --net "$here/../lib/apart.sh" python3 -B "$here/three.py" "$system" ./*.deb
