#!/bin/bash
# portable.sh TARBALL QUORUMFS SUITE...: unpacks the file of the preset `portable` in a bare chroot of
# each Debian release (bookworm, trixie), from which the libraries of quorumfs are deleted. There root
# and an ordinary user each join a cluster whose first member is the program QUORUMFS of this machine.
# fs/package/release.sh runs this. It needs root, and the packages mmdebstrap and fuse3.
set -euo pipefail
[ $# -gt 2 ] || { echo "usage: $0 TARBALL QUORUMFS SUITE..." >&2; exit 2; }
# shellcheck source=tests/guest/chroot.bash
. "$(dirname "$0")/guest/chroot.bash"
if [ $$ != 1 ]; then
    for suite in "${@:3}"; do bare_archive "$suite" >/dev/null; done # while there is a network
    # Mounts, ports and processes end with these namespaces.
    exec unshare --mount --net --pid --fork --mount-proc --kill-child -- \
        "$source_tree/tests/lib/apart.sh" "$0" "$@"
fi
build=$cache/portable tarball=$1 quorumfs=$2 port=7400
shift 2

make_chroot() { # make_chroot SUITE
    chroot_make "$root" "$1"
    # The coreutils of Debian 13 need libcrypto for checksums only.
    rm -f "$root"/usr/lib/*/lib{fuse3,raft,lz4,uv,sqlite3,ssl,crypto,protobuf-c,xxhash,inih}.so*
    rm -f "$root"/usr/lib/*/lib{json-c,archive,nghttp2,llhttp}.so*
}

prepare_chroot() {
    tar -C "$root/usr/local" --strip-components=1 -xzf "$tarball"
    install -m 4755 "$(command -v fusermount3)" "$root/usr/bin"
    mount --bind "$root" "$root"
    mount -t proc proc "$root/proc"
    mount -t tmpfs tmpfs "$root/tmp"
    mount -t tmpfs -o dev tmpfs "$root/dev"
    mknod -m 666 "$root/dev/fuse" c 10 229
    mknod -m 666 "$root/dev/null" c 1 3
}

# join_as UID: a new member in the chroot reads what the first has written, and the reverse.
join_as() {
    # shellcheck disable=SC2016
    timeout 120 chroot --userspec="$1:$1" "$root" env PATH=/usr/local/bin:/usr/bin sh -euc '
        mkdir "/tmp/$1" && cd "/tmp/$1"
        quorumfs join data "$2" --listen "localhost:$3"
        quorumfs mount data mnt
        [ "$(cat mnt/shared/greeting)" = hello ]
        echo "$1" >"mnt/shared/$3"
        mkdir "mnt/.quorum/txn/$3"
        mkdir shared && echo packed >"shared/packed.$3"
        tar c "shared/packed.$3" >"mnt/.quorum/txn/$3/tree.tar"
        echo >"mnt/.quorum/txn/$3/commit"
        [ "$(tar xO "shared/packed.$3" <mnt/.quorum/tar/head/shared.tar)" = packed ]
        grep -q "\"closed\": \"yes\"" mnt/.quorum/status.json' \
        sh "$1" "$("$quorumfs" member add --mount "$first/mnt")" $((++port))
    [ "$(cat "$first/mnt/shared/$port")" = "$1" ]
}

ip link set lo up
first=$build/first
mkdir -p "$build"
mount -t tmpfs tmpfs "$build"
mkdir "$first"
"$quorumfs" init "$first/data" --listen "127.0.0.1:$port" --closed yes
"$quorumfs" mount "$first/data" "$first/mnt"
mkdir -m 1777 "$first/mnt/shared"
echo hello >"$first/mnt/shared/greeting"
for suite; do
    root=$build/$suite
    make_chroot "$suite"
    prepare_chroot
    join_as 0
    join_as 65534
    echo "== $suite: passed"
done
"$quorumfs" status "$first/mnt" || true
