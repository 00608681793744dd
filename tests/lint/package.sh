#!/bin/bash
# package.sh BUILD: the Debian package is made from a build, holds what it must, needs the right packages, and has no errors for lintian.
set -euo pipefail
build=$1
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
export TMPDIR=$tmp # lintian leaves files there
for program in cpack dpkg-shlibdeps file lintian man; do
    command -v $program >/dev/null || { echo "there is no $program"; exit 1; }
done
die() {
    echo "$*"
    exit 1
}

umask 077 # must not show in the package
cpack -G DEB --config "$build/CPackConfig.cmake" -B "$tmp" >"$tmp/log" 2>&1 || die "$(cat "$tmp/log")"
deb=$(echo "$tmp"/quorumfs_*.deb) root=$tmp/root
dpkg-deb -x "$deb" "$root"

for f in bin/quorumfs sbin/mount.fuse.quorumfs lib/systemd/system/quorumfs@.service share/bash-completion/completions/quorumfs \
    share/zsh/vendor-completions/_quorumfs share/fish/vendor_completions.d/quorumfs.fish \
    share/man/{man5/quorumfs.5,man7/quorumfs.7,man8/quorumfs.8,man8/mount.fuse.quorumfs.8}.gz \
    share/doc/quorumfs/{README.md,copyright,changelog.gz,examples/quickstart.sh}; do
    [ -e "$root/usr/$f" ] || die "the package lacks usr/$f"
done
closed=$(find "$root/usr" ! -type l ! -perm -444)
[ -z "$closed" ] || die "not everybody may read $closed"
grep -q '^ExecStart=/usr/bin/quorumfs ' "$root/usr/lib/systemd/system/quorumfs@.service" || die "the unit starts another program"
man -M "$root/usr/share/man" mount.fuse.quorumfs 2>&1 | grep -q 'nocreate' || die "mount.fuse.quorumfs has no man page"

needs=$(dpkg-deb -f "$deb" Depends)
for package in 'fuse3' 'libarchive13 (>= ' 'libfuse3-3 (>= ' 'libsqlite3-0 (>= ' 'libc6 (>= '; do
    [[ ", $needs," == *", $package"* ]] || die "the package does not need $package, but: $needs"
done
if [[ $(readelf -d "$root/usr/bin/quorumfs") == *libraft* ]]; then
    [[ $needs == *'libraft0 (<< 0.22.'* ]] || die "the package accepts an untested libraft: $needs"
else
    grep -q '^Files: libraft/' "$root/usr/share/doc/quorumfs/copyright" || die "the licence of libraft is missing"
fi
declared=$(dpkg-deb -f "$deb" Static-Built-Using)
linked_in=$("$root/usr/bin/quorumfs" version --verbose | sed -nE 's/.* linked in +(.+) (.+)/\1 (= \2)/p')
[[ -n $declared && ${declared//, /$'\n'} == "$linked_in" ]] || die "the package declares \"$declared\", and the program: $linked_in"
version=$(dpkg-deb -f "$deb" Version)
[ "$("$root/usr/bin/quorumfs" --version)" = "quorumfs $version" ] || die "the program is not of version $version"
zcat "$root/usr/share/doc/quorumfs/changelog.gz" | head -1 | grep -qF "quorumfs ($version)" || die "fs/package/changelog does not begin with version $version"
if [[ $(readelf -SW "$build/fs/quorumfs") == *.debug_line* ]]; then # as in a release
    "$(dirname "$0")/../../fs/package/debug_symbols.sh" "$build/fs/quorumfs" "$tmp/debug"
    id=$(LC_ALL=C readelf -n "$root/usr/bin/quorumfs" | sed -n 's/.*Build ID: //p')
    symbols=$tmp/debug/.build-id/${id:0:2}/${id:2}.debug
    place=$(nm "$symbols" | awk '$3 == "main" { print $1 }' | addr2line -e "$symbols")
    [[ $place == */main.c:[1-9]* ]] || die "the debug symbols do not fit the packed program: main is at $place"
fi
lintian --allow-root --fail-on error "$deb" || die "lintian found errors"
