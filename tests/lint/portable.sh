#!/bin/bash
# portable.sh ROOT MAIN BUILD [RAFT]: the object file MAIN, the libraries of any BUILD and the libraft
# in the folder RAFT, linked as for the preset `portable`, need only symbols of the glibc that the
# manual promises.
set -euo pipefail
export LC_ALL=C
root=$1 main=$2 build=$3 recipe=$1/fs/package/portable.cmake
if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
    echo "1..0 # skip the portable program is made of Debian 12's libraries"
    exit 77
fi
glibc=$(sed -n 's/^glibc=//p' "$root/fs/package/tarball.sh")
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

mapfile -t ours < <(find "$build"/{fs,replica,store} -name '*.a')
mapfile -t theirs < <(grep -oP '[a-z0-9_-]+(?=:lib[a-z0-9-]+-dev)' "$recipe" | sed 's/.*/-l:lib&.a/')
theirs+=(${4:+"-L$4"} -l:libraft.a)
cc -D_GNU_SOURCE -I "$root" -r -o "$tmp/program" "$main" "$root/fs/mount/host/portable.c" \
    "-Wl,--strip-debug,$(grep -oP 'LINKER:\K--wrap[^)]*' "$recipe")" \
    -Wl,--start-group "${ours[@]}" "${theirs[@]}" -lgcc -l:libc_nonshared.a -Wl,--end-group

# Sanitizers, gcov and the last step of linking provide these.
provided='__([at]san|ubsan|lsan|sanitizer|sancov|gcov)_.*|_GLOBAL_OFFSET_TABLE_|__dso_handle|__tls_get_addr'
# Only that step resolves libfuse's own uses of a NAME that it defines as NAME@@VERSION.
nm -gP "$tmp/program" | awk '$2 == "U" { used[$1] } sub(/@@.*/, "", $1) { defined[$1] }
    END { for (name in used) if (!(name in defined)) print name }' |
    grep -Evx "$provided" | sort >"$tmp/needed"
nm -DP --defined-only "$(cc -print-file-name=libc.so.6)" "$(cc -print-file-name=libm.so.6)" |
    awk -F '@@GLIBC_2[.]' -v most="${glibc#2.}" 'NF == 2 && int($2) <= most { print $1 }' |
    sort -u >"$tmp/offered"

missing=$(comm -23 "$tmp/needed" "$tmp/offered" | xargs)
[ -z "$missing" ] || { echo "the portable program needs what glibc $glibc lacks: $missing"; exit 1; }
