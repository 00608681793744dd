#!/bin/bash
# tidy.sh ROOT [FLAG...]: clang-tidy finds no fault in the sources that are new; .clang-tidy says
# what it looks for. The files from before this check are left out: tidy/old names them.
# The FLAGs are those of the compiler.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/new_files.bash"
needs_debian_12
cd "$1"
shift

# The everyday run has no time for the analyzer, which follows the paths of each function. The hunt
# runs it with a tenth of its default steps, which finds the same. It gets one file at a time, since
# its check of va_list is wrong for all files but the first.
files_at_once=16 options=('--checks=-clang-analyzer-*')
if [ "${QFS_LONG:-0}" = 1 ]; then
    files_at_once=1 options=(--extra-arg={-Xclang,-analyzer-config,-Xclang,max-nodes=20000})
fi
options+=(--quiet --config-file="$here/../../.clang-tidy")
flags=(-std=c23 -I"$here/tidy" -I. "$@")

# check FILE...: clang-tidy follows calls into headers, whose faults are not the files'.
check() {
    local said file faulty=0
    said=$(clang-tidy-22 "${options[@]}" "$@" -- "${flags[@]}" 2>&1) || faulty=1
    for file; do ! grep -q "/$file:[0-9:]* warning: " <<<"$said" || faulty=1; done
    ((faulty == 0)) || { echo "$said"; return 1; }
}

check_all() { # check_all PATTERN
    new_files tests/lint/tidy/old "$1" | xargs -rd '\n' -P "$(nproc)" -n "$files_at_once" \
        bash -c "$(declare -p options flags && declare -f check); check \"\$@\"" -
}

if ! check_all '\.h$' || ! check_all '\.c$'; then
    echo "If a file is not new, but has another name now, write that into tests/lint/tidy/old."
    exit 1
fi
