#!/bin/bash
# tier.sh TAG FILE: runs those cases of a bats file that are `untagged`, `slow`, `long` or `timed`.
# The exit status is 77, which ctest reports as a skip, if no case could run here.
set -euo pipefail
# shellcheck source=tests/lib/machine.bash
. "${0%/*}/machine.bash"

skip_all() {
    echo "1..0 # skip $1"
    exit 77
}

# bats translates the file twice with this program: to list the tests, and to run them. That is slow,
# most of all in a UTF-8 locale, so the second call gets the result of the first.
# shellcheck disable=SC2317 # bats calls it
bats-preprocess() {
    local result=$BATS_RUN_TMPDIR/${1##*/}.translated
    [ -e "$result" ] ||
        LC_ALL=C CHECK_BATS_COMMENT_COMMANDS=1 command bats-preprocess "$@" >"$result" ||
        touch "$result.failed"
    cat "$result" # after an error too: bats ignores the first status, and would pass with no tests
    [ ! -e "$result.failed" ]
}
export -f bats-preprocess

reason=$(why_no_mounts)
[ -z "$reason" ] || skip_all "$reason"
command -v bats >/dev/null || skip_all "bats is missing: apt-get install bats"

tags=$1
[ "$tags" != untagged ] || tags='!slow,!long,!timed'
[ "$tags" != timed ] || export QFS_TIMED=1
results=$(mktemp)
trap 'rm "$results"' EXIT
bats --tap --print-output-on-failure --timing --filter-tags "$tags" "$2" | tee "$results"
grep -aq '^ok ' "$results" || { echo "$2 has no $1 case"; exit 1; }
grep -a '^ok ' "$results" | grep -av ' # skip' >/dev/null || exit 77
