#!/bin/bash
# distros.sh [SUITE...]: follows the README on releases of Debian (default: bookworm and trixie),
# each in a chroot that begins bare. The commit HEAD is built, installed, packaged and tested there.
# It is not a part of tests/run.sh, since it fetches some 500 MB for each.
#
# Run it as root, with the package mmdebstrap. The chroots are kept for the next time in distros/ of
# BUILD_DIR (default: build/ in the source tree); remove them after a change of the package lists.
# TESTS is a regular expression that chooses the tests of tests/run.sh (default: all).
set -euo pipefail
umask 022
# shellcheck source=tests/guest/chroot.bash
. "$(dirname "$0")/guest/chroot.bash"
build=$(realpath -m "${BUILD_DIR:-$source_tree/build}")/distros

[ $# -gt 0 ] || set -- bookworm trixie
for suite; do
    [[ $suite =~ ^[a-z]+$ ]] || die "usage: distros.sh [SUITE...], like trixie or sid"
    echo "== $suite"
    chroot_make "$build/$suite" "$suite"
    chroot_share_ccache "$build/$suite"
    chroot_check_out "$build/$suite"
    chroot_run "$build/$suite" tests/platform/readme.sh "${TESTS:-.}"
    echo "== $suite: passed"
done
