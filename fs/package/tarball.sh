#!/bin/bash
# tarball.sh BUILD NAME GLIBC: packs what the preset `portable` or `static` installs below /usr/local.
# Fails if the program needs more than that version of glibc.
set -euo pipefail
build=$1 name=$2 glibc=$3
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

die() {
    echo "tarball.sh: $*" >&2
    exit 1
}

DESTDIR=$stage cmake --install "$build" --prefix /usr/local --strip >/dev/null
top=$stage/usr/local
program=$top/bin/quorumfs

needs=$(readelf -d "$program" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p')
[[ $name != *-static || -z $needs ]] || die "the static program needs $needs"
others=$(grep -Ev '^(libc\.so|libm\.so|ld-linux)' <<<"$needs" || true)
[ -z "$others" ] || die "the program needs more than glibc: $others"
newest=$(readelf -V "$program" | sed -n 's/.*Name: GLIBC_\([0-9.]*\) .*/\1/p' | sort -V | tail -n 1)
printf '%s\n' "$newest" "$glibc" | sort -VC || die "the program needs glibc $newest, not $glibc"

"$(dirname "$0")/../../tests/lint/hardened.sh" "$build/fs/quorumfs" || die "use the preset portable"

mv "$top" "$stage/$name"
tar -C "$stage" --sort=name --owner=0 --group=0 --mode=u=rwX,go=rX -czf "$build/$name.tar.gz" "$name"
echo "$build/$name.tar.gz"
