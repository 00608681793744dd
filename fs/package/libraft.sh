#!/bin/bash
# libraft.sh FOLDER: unpacks the static libraft 0.15 of Debian 12 there, with its headers and a file
# for pkg-config. It needs no root, installs nothing, and leaves apt's sources alone.
set -euo pipefail
# shellcheck source=fs/package/fetch.bash
. "$(dirname "$0")/fetch.bash"
folder=$(realpath -m "${1:?usage: libraft.sh FOLDER}")

die() {
    echo "libraft.sh: libraft 0.15 comes from Debian 12, but $*." \
        "For other ways see \"Install\" in fs/manual/guide.md." >&2
    exit 1
}

[ ! -e "$folder/libraft.a" ] || exit 0
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cd "$stage"
apt_architecture=$(dpkg --print-architecture)
open_suite bookworm
unpack libraft-dev

mkdir -p "$folder"
cp -r files/usr/include "$folder"
# shellcheck disable=SC2016 # pkg-config expands these
sed 's,^libdir=.*,libdir=${pcfiledir},; s,^prefix=.*,prefix=${pcfiledir},' \
    files/usr/lib/*/pkgconfig/raft.pc >"$folder/raft.pc"
# The library gets its name last, since it tells that the folder is complete.
cp files/usr/lib/*/libraft.a "$folder/libraft.new"
mv "$folder/libraft.new" "$folder/libraft.a"
echo "libraft 0.15 of Debian 12 is unpacked in $folder"
