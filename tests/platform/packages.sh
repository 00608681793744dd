#!/bin/bash
# packages.sh DEB RPM [EARLIER_DEB]: apt installs DEB in a bare Debian 12 and 13, and rpm installs RPM
# into another Debian 13. Each runs installed.sh, and is removed again. On Debian 12, DEB replaces
# EARLIER_DEB. It needs root, mmdebstrap and rpm, and makes its chroots in the working directory.
set -euo pipefail
# shellcheck source=tests/guest/chroot.bash
. "$(dirname "$0")/../guest/chroot.bash"
deb=$1 rpm=$2 earlier=${3:-}

make_root() { # make_root NAME SUITE
    root=$PWD/$1
    chroot_make "$root" "$2"
    cp "$source_tree/tests/platform/installed.sh" "$root/source"
}

install_deb() {
    cp "$1" "$root/source/quorumfs.deb"
    chroot_install "$root" ./quorumfs.deb inotify-tools
}

try() {
    chroot_run "$root" unshare --net ./installed.sh
    chroot_run "$root" unshare --net sh -ec 'mkdir /tmp/q
        echo "/tmp/data /tmp/q fuse.quorumfs create" >/etc/fstab
        mount /tmp/q
        cat /tmp/q/.quorum/revision
        umount /tmp/q'
    grep -q '^ExecStart=/usr/bin/quorumfs ' "$root/usr/lib/systemd/system/quorumfs@.service"
}

for suite in bookworm trixie; do
    make_root "$suite" "$suite"
    [[ -z $earlier || $suite != bookworm ]] || install_deb "$earlier"
    install_deb "$deb"
    try
    chroot_run "$root" dpkg --remove quorumfs
    [ ! -e "$root/usr/bin/quorumfs" ]
done

# The database of rpm does not know Debian's packages, so the dependencies are only compared.
needs=$(rpm -qp --requires "$rpm" | grep -v '^rpmlib(' | LC_ALL=C sort -u | xargs)
[ "$needs" = '/bin/sh fuse3 glibc >= 2.34' ] || die "the rpm needs $needs"
shared=$(rpm -qpl "$rpm" | grep -v quorumfs) || true
[ -z "$shared" ] || die "the rpm owns what is not its own: $shared"
make_root rpm trixie
chroot_install "$root" inotify-tools
rpm --root "$root" --install --nodeps "$rpm"
[ -s "$root/usr/share/man/man8/quorumfs.8.gz" ]
[ -s "$root/usr/share/doc/quorumfs/licences/libfuse3-3" ]
declared=$(rpm -qp --provides "$rpm" | grep '^bundled' | sort)
linked_in=$("$root/usr/bin/quorumfs" version --verbose | awk '$3 == "linked" { print "bundled(" $1 ") = " $2 }' | sort)
[ "$declared" = "$linked_in" ] || die "the rpm declares $declared, and the program $linked_in"
try
rpm --root "$root" --erase quorumfs
[ ! -e "$root/usr/bin/quorumfs" ]
echo '== the packages work'
