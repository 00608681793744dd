#!/usr/bin/env bats
# What worked in an earlier release goes on working. Add each new release to setup_file.
# bats file_tags=long
load ../lib/harness
setup_file() {
    local commit
    for commit in ff248f68 c1222c0e 60e9f7e9 3cb3e58f 2d7ecfd9; do # 0.4.1 to 0.8.0
        "$QFS_LIB/release.sh" $commit ||
            fail "release $commit cannot be built: is it in the history of this source?"
    done >"$BATS_FILE_TMPDIR/releases"
}
setup() { mapfile -t releases <"$BATS_FILE_TMPDIR/releases"; }

compare() { python3 -B "$BATS_TEST_DIRNAME/regressions.py" "$@" 3>&-; }

@test "each script that an earlier release ran right still runs right" {
    compare "${releases[@]}" "$QUORUMFS"
}

@test "the comparison finds what 0.5.0 broke" {
    local name broken=(
        'retry root bash redirect new remove_and_append'
        'wait_good owner publish'
        'team 027 2775 664'
        'built_stays root mount table'
        'drop_root name'
    )
    run compare "${broken[@]/#/--only=}" "${releases[@]:0:2}"
    same status "$status" 1
    for name in "${broken[@]}"; do grep "^REGRESSION $name:" <<<"$output"; done
}
