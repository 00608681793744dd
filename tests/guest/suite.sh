#!/bin/bash
# Runs the everyday tests of mount/, cluster/, etcd/ and examples/ in guests, and prints a result
# for each file. It takes one processor for hours. It can be stopped: called again, it leaves out
# the files that have passed.
#
#   tests/guest/suite.sh BUILD RESULTS [REGEX [OPTION of run.sh...]]
#
# The folder RESULTS gets the output of each file. REGEX chooses files by their names in ctest.
# A build without sanitizers is several times as fast.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
[ $# -ge 2 ] || { sed -n '2,/^set /s/^# \?//p' "$0" >&2; exit 2; }
build=$1 results=$2 regex=${3:-.} options=("${@:4}")
files_per_boot=4

log_of() { echo "$results/${1//\//-}.log"; }
has_passed() { grep -qs '^guest: passed ' "$(log_of "$1")"; }

# Writes each file's part of the output of run.sh to its log, and prints its result.
sort_output() {
    local line log=/dev/null machine
    while IFS= read -r line; do
        case $line in
        'guest: Linux '*) machine="$line, commit $commit" && continue ;;
        'guest: end, '*) continue ;;
        'guest: begin '*) log=$(log_of "${line#guest: begin }") && echo "$machine" >"$log" ;;
        'guest: '* | 'not ok '* | 'ok '*' # skip'*) echo "$line" ;;
        esac
        printf '%s\n' "$line" >>"$log"
    done
}

mapfile -t chosen < <(ctest --test-dir "$build" -N -L '^(mount|cluster|etcd|examples)$' -LE 'slow|long' \
    -R "$regex" | sed -n 's/^ *Test *#[0-9]*: //p')
[ ${#chosen[@]} -gt 0 ] || { echo "$0: no test of $build matches \"$regex\"" >&2; exit 2; }
mkdir -p "$results"
left=()
for name in "${chosen[@]}"; do has_passed "$name" || left+=("$name"); done

for ((i = 0; i < ${#left[@]}; i += files_per_boot)); do
    commit=$(git -C "$here" describe --always --dirty 2>/dev/null || echo unknown)
    # The logs tell what has failed.
    "$here/run.sh" --build "$build" "${options[@]}" "${left[@]:i:files_per_boot}" | sort_output ||
        true
done

failed=()
for name in "${chosen[@]}"; do has_passed "$name" || failed+=("$name"); done
echo "== $((${#chosen[@]} - ${#failed[@]})) of ${#chosen[@]} files have passed"
[ ${#failed[@]} = 0 ] || echo "== not passed: ${failed[*]}"
[ ${#failed[@]} = 0 ]
