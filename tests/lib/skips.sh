#!/bin/bash
# skips.sh [EXPECTED] <LastTest.log: says what the tests of a run of ctest have skipped, and why.
#
# ctest counts a file as passed if only some of its cases were skipped, so this reads their output.
# A script that skips itself prints "1..0 # skip REASON", as in TAP, and exits with 77.
# To find those that give no reason, append ctest's list of the tests that did not run to the input.
# The exit status is 1 if a skip matches none of the regular expressions in the file EXPECTED.
set -euo pipefail

skips=$(LC_ALL=C awk '
    function note(reason) { noted[test]; print test ": " (reason == "" ? "no reason is given" : reason) }
    /^[0-9]+\/[0-9]+ Test: / { test = $3 }
    /^(ok [0-9]+ .*|1\.\.0) # skip/ { sub(/.* # skip ?/, ""); sub(/\r$/, ""); note($0) }
    /^\[  SKIPPED \] [a-z_]/ { note("the case " $4) }
    /^\t *[0-9]+ - [^ ]+ \((Skipped|Disabled)\)/ && !($3 in noted) { test = $3; note("") }' | sort -u)
[ -n "$skips" ] || exit 0

echo "== skipped, wholly or in part"
awk '{ test = $1; sub(/:$/, "", test); sub(/^[^ ]* /, ""); tests[$0] = tests[$0] " " test }
    END { for (reason in tests) print reason "\n   " tests[reason] }' <<<"$skips"
[ $# -gt 0 ] || exit 0

expected=$(sed '/^#/d; /^$/d' "$1")
unexpected=$(grep -Evx -e "$expected" <<<"$skips") || [ $? = 1 ]
[ -n "$unexpected" ] || exit 0
echo "== $1 does not list these skips"
echo "$unexpected"
exit 1
