#!/usr/bin/env bats
# What worked in the release before goes on working.
# bats file_tags=long
load ../lib/harness
setup() { old=$("$QFS_LIB/release.sh"); }

compare() { python3 -B "$BATS_TEST_DIRNAME/regressions.py" "$@" 3>&-; }

@test "each script that the release before ran right still runs right" {
    compare "$old" "$QUORUMFS"
}

@test "the comparison finds a program whose rollback does nothing" {
    local broken=$BATS_TEST_TMPDIR/quorumfs name='publish_and_roll_back root 022'
    # shellcheck disable=SC2016
    printf '#!/bin/sh\n[ "$1" = rollback ] || exec "%s" "$@"\n' "$QUORUMFS" >"$broken"
    chmod +x "$broken"
    run compare --only "$name" "$old" "$broken"
    same status "$status" 1
    grep "^REGRESSION $name:" <<<"$output"
}
