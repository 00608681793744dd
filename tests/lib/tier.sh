#!/bin/bash
# tier.sh FILE: runs the bats tests of a file. Those with the tag `long` run only with QFS_LONG=1.
set -eu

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

filter=(--filter-tags '!long')
[ -z "${QFS_LONG:-}" ] || filter=()
exec bats --print-output-on-failure --timing "${filter[@]}" "$1"
