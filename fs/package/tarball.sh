#!/bin/bash
# tarball.sh BUILD VERSION PROCESSOR RAFT PACKAGE...: packs what the preset `portable` installs below
# /usr/local, with the licences of the libraft in the folder RAFT and of the Debian packages that are
# linked in. Fails if the program needs more than the README promises.
set -euo pipefail
build=$1 name=quorumfs-$2-linux-$3 raft=$4
shift 4
glibc=2.34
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
others=$(grep -Ev '^(libc\.so|libm\.so|ld-linux)' <<<"$needs" || true)
[ -z "$others" ] || die "the program needs more than glibc: $others"
newest=$(readelf -V "$program" | sed -n 's/.*Name: GLIBC_\([0-9.]*\) .*/\1/p' | sort -V | tail -n 1)
printf '%s\n' "$newest" "$glibc" | sort -VC || die "the program needs glibc $newest, not $glibc"

"$(dirname "$0")/../../tests/lint/hardened.sh" "$program" || die "use the preset portable"

licences=$top/share/doc/quorumfs/licences
mkdir "$licences"
{
    echo "These libraries are a part of the program, unchanged, as Debian has built them."
    echo "libfuse and libxcrypt are under the LGPL. Their sources and that of quorumfs are in"
    echo "${name%-linux-*}-sources.tar, which is offered in the same place as this file."
    echo "Its README says how to link the program with changed libraries."
    echo "libraft is under the LGPL with a linking exception: see libraft in this directory."
    echo "The sources of the others are at https://snapshot.debian.org/package/NAME/VERSION/."
    echo
    # shellcheck disable=SC2016
    dpkg-query -W -f '${source:Package} ${source:Version}\n' "$@" | sort -u - "$raft/source"
} >"$licences/README"
cp "$raft/copyright" "$licences/libraft"
for package; do
    cp "/usr/share/doc/$package/copyright" "$licences/$package"
done
# Debian's files refer to these texts.
grep -ho '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "$licences"/lib* | sort -u |
    xargs cp -L -t "$licences"

mv "$top" "$stage/$name"
tar -C "$stage" --sort=name --owner=0 --group=0 --mode=u=rwX,go=rX -czf "$build/$name.tar.gz" "$name"
echo "$build/$name.tar.gz"
