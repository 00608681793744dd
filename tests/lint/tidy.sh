#!/bin/bash
# tidy.sh ROOT [FLAG...]: clang-tidy finds no fault in the sources that are new; .clang-tidy says
# what it looks for. The files from before this check are left out: tidy/old names them.
# The FLAGs are those of the compiler.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/new_files.bash"
cd "$1"
shift

# The analyzer's steps for each function. Its default takes ten times as long as the hunt's number,
# and finds the same. The everyday run has time only for the shorter paths.
steps=4000
[ "${QFS_LONG:-0}" != 1 ] || steps=20000
options=(--quiet --config-file="$here/../../.clang-tidy")
for word in -analyzer-config "max-nodes=$steps"; do options+=(--extra-arg={-Xclang,"$word"}); done

# check FILE ARGUMENT...: clang-tidy follows calls into headers, whose faults are not the file's.
check() {
    local said
    if ! said=$(clang-tidy "$@" 2>&1) || grep -q "/$1:[0-9:]* warning: " <<<"$said"; then
        echo "$said"
        return 1
    fi
}
export -f check

if ! new_files tests/lint/tidy/old '\.[ch]$' | xargs -rd '\n' -P "$(nproc)" -I{} bash -c 'check "$@"' - \
    {} "${options[@]}" -- -std=c11 -I"$here/tidy" -I. "$@"; then
    echo "If a file is not new, but has another name now, write that into tests/lint/tidy/old."
    exit 1
fi
