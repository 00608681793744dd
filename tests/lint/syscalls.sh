#!/bin/bash
# syscalls.sh ROOT: the mount takes each system call for the same on amd64 and on arm64, which has
# other numbers and lacks the old calls. proc_call.c runs here with the kernel's table of each.
set -euo pipefail
export LC_ALL=C
root=$(realpath "$1") here=$(cd "$(dirname "$0")" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
cd "$tmp"

table_of() { # table_of PROCESSOR: prints lines "NAME NUMBER"
    local cpp=(cc -E -P -undef -nostdinc "-D__$1__" "-I/usr/$1-linux-gnu/include" -imacros asm/unistd.h)
    "${cpp[@]}" -dM - </dev/null | sed -n 's/^#define \(__NR_\([a-z0-9_]*\)\) .*/\2 \1/p' |
        "${cpp[@]}" - | grep -E '^\w+ [0-9]+$' | sort
}

mkdir sys
for processor in x86_64 aarch64; do
    table_of $processor >table
    sed 's/^/#define SYS_/' table >sys/syscall.h
    cc -D_GNU_SOURCE -I. -I"$root" -ffunction-sections -Wl,--gc-sections -o classify \
        "$here/syscalls.c" "$root/fs/mount/host/proc_call.c"
    ./classify <table >$processor
done

join x86_64 aarch64 | awk '
    $2 != $4 || $3 != $5 { print $1 " differs:\n  amd64:", $2, $3 "\n  arm64:", $4, $5; bad = 1 }
    # A C library makes one of these calls for fstat(3).
    $1 ~ /^(fstat|newfstatat|statx)$/ && $3 ~ /^fd=3,/ { stats++ }
    END {
        if (stats != 3) print "fstat, newfstatat and statx are not all seen to work on a descriptor"
        exit bad || stats != 3
    }'
