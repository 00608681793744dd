#!/bin/bash
# distros.sh SUITE...: builds, packages and installs quorumfs on other releases of Debian (trixie, sid), each in a chroot of its own, and runs tests of a mount
# and of a cluster there. Not a part of tests/run.sh: it fetches some 500 MB for each.
#
# As root, with the package debootstrap. Environment: BUILD_DIR, where the chroots are kept for the next time (default: build/ in the source tree);
# TESTS, a regular expression of the tests (default: below).
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
build=${BUILD_DIR:-$root/build}/distros
tests=${TESTS:-^(mount/(start|tree|commit|exec|version|rename|lock|inotify|stream|linger|losses|locked)|cluster/(three|members))$}
[ $# -gt 0 ] || { echo "usage: $0 SUITE..." >&2; exit 2; }
command -v debootstrap >/dev/null || { echo "distros.sh needs debootstrap: apt-get install debootstrap" >&2; exit 1; }

# The mirror that this machine uses.
mirror=$(apt-get indextargets --format '$(RELEASE) $(REPO_URI)' 'Created-By: Packages' | awk '$1 !~ /-/ { print $2; exit }')

# What runs in the chroot, in mount and process namespaces that end with it.
inside() {
    cat <<'END'
set -euo pipefail
export LC_ALL=C.UTF-8 TZ=UTC DEBIAN_FRONTEND=noninteractive BUILD_DIR=/build TMPDIR=/tmp
mount -t proc proc /proc
mount -t tmpfs tmpfs /tmp
cd /source
examples/quickstart.sh packages
quietly() { "$@" >/tmp/log 2>&1 || { tail -30 /tmp/log; exit 1; }; }
quietly cmake --preset release -B /build/release
quietly cmake --build /build/release --target quorumfs
quietly apt-get -q install -y --no-install-recommends dpkg-dev file
quietly cmake --build /build/release --target package
quietly apt-get -q install -y --allow-downgrades --no-install-recommends /build/release/quorumfs_*.deb
mkdir -p /mnt/q
quorumfs mount --linger 30s /var/lib/quorumfs/q /mnt/q
echo hello >/mnt/q/greeting
cp /mnt/q/greeting /mnt/q/copy # a newer libfuse knows a newer request for this
[ "$(cat /mnt/q/copy)" = hello ]
(exec 9<>/mnt/q/copy && flock 9 && echo HELLO >&9 && exec cp /mnt/q/copy /mnt/q/greeting)
[ "$(cat /mnt/q/greeting)" = HELLO ]
umount /mnt/q
quorumfs check /var/lib/quorumfs/q >/dev/null
rm -r /var/lib/quorumfs/q
quietly apt-get -q install -y --no-install-recommends libcmocka-dev bats inotify-tools attr git patch rsync vim strace python3 python3-yaml sqlite3 e2fsprogs iproute2 procps man-db
cmake --preset dev -B /build/dev -DQFS_WERROR=OFF >/dev/null
cmake --build /build/dev >/tmp/log 2>&1 || { tail -30 /tmp/log; exit 1; }
grep -E 'warning:' /tmp/log || true
ctest --test-dir /build/dev -R "$1" --output-on-failure --no-tests=error
END
}

for suite; do
    chroot=$build/$suite
    if [ ! -e "$chroot/made" ]; then
        rm -rf "$chroot"
        mkdir -p "$chroot"
        debootstrap --variant=minbase "$suite" "$chroot" "$mirror" >"$build/$suite.log" || { tail "$build/$suite.log" >&2; exit 1; }
        mkdir "$chroot/source" "$chroot/build"
        touch "$chroot/made"
    fi
    echo "== $suite"
    unshare -m -p -f --kill-child bash -euc '
        mount --bind "$1" "$1" # unshare(1) wants "/" to be a mount
        mount --rbind /dev "$1/dev"
        mount --bind -o ro "$2" "$1/source"
        exec chroot "$1" bash -c "$3" bash "$4"' bash "$chroot" "$root" "$(inside)" "$tests"
done
