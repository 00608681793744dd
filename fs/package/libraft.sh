#!/bin/bash
# libraft.sh FOLDER [ARCHITECTURE [SUITE]]: unpacks the static libraft of Debian 13, or of that suite,
# with its headers, its licence and a file for pkg-config. apt verifies Debian's signature. The script
# needs no root, installs nothing, and leaves apt's sources alone.
set -euo pipefail
# shellcheck source=fs/package/fetch.bash
. "$(dirname "$0")/fetch.bash"
folder=$(realpath -m "${1:?usage: libraft.sh FOLDER [ARCHITECTURE [SUITE]]}")
suite=${3:-trixie}

die() {
    echo "libraft.sh: the build needs the package libraft-dev of Debian $suite, but $*." \
        "Without a network, run \"fs/package/libraft.sh FOLDER\" on another machine, and copy" \
        "FOLDER to $folder." >&2
    exit 1
}

[ ! -e "$folder/libraft.a" ] || exit 0
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cd "$stage"
apt_architecture=${2:-$(dpkg --print-architecture)}
open_suite "$suite"
apt_here download libraft-dev || die "it cannot be downloaded"
dpkg-deb -x libraft-dev_*.deb files

mkdir -p "$folder"
cp -r files/usr/include files/usr/share/doc/libraft-dev/copyright "$folder"
# shellcheck disable=SC2016 # dpkg expands these
dpkg-deb -W --showformat '${source:Package} ${source:Version}\n' libraft-dev_*.deb >"$folder/source"
# shellcheck disable=SC2016 # pkg-config expands these
sed 's,^libdir=.*,libdir=${pcfiledir},; s,^prefix=.*,prefix=${pcfiledir},' \
    files/usr/lib/*/pkgconfig/raft.pc >"$folder/raft.pc"
# The library gets its name last, since it tells that the folder is complete.
cp files/usr/lib/*/libraft.a "$folder/libraft.new"
mv "$folder/libraft.new" "$folder/libraft.a"
echo "$(<"$folder/source") of Debian is unpacked in $folder"
