#!/bin/bash
# portable.sh ROOT MAIN BUILD [RAFT LLHTTP]: the object file MAIN, the libraries of any BUILD and those
# in these two folders, linked as for the preset `portable`, need only symbols of the glibc that the
# manual promises.
set -euo pipefail
# shellcheck source=tests/lint/linked_in.bash
. "$(dirname "$0")/linked_in.bash"
glibc=$(grep -oP 'set\(QFS_GLIBC \K[0-9.]+' "$recipe")
link_in -r -lgcc -l:libc_nonshared.a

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
