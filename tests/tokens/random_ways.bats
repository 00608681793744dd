#!/usr/bin/env bats
# Random commands give the same statuses, outputs, revisions and trees by a mount and by a token.
load ../lib/harness
load ../lib/cluster

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

results_with() {
    PYTHONPATH=$BATS_TEST_DIRNAME/../lib within 280 python3 -B "$BATS_TEST_DIRNAME/random_ways.py" \
        "$M1" "$QFS_ROOT/source" "$QFS_SEED" "$(rounds_of 200 1500)" "$@" "$QUORUMFS"
}

@test "random commands do the same by a mount and by a token" {
    cd "$QFS_ROOT"
    "$QUORUMFS" token create ci --publish app -o token --mount "$M1"
    results_with env -C "$M1" >by-mount
    results_with env "QUORUMFS_TOKEN_FILE=$PWD/token" >by-token
    diff -U 25 by-mount by-token | head -100
    cmp by-mount by-token
}
