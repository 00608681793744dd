#!/usr/bin/env bats
# Nothing outside a part leaves the member: worlds.py. Each world is a cluster of one.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers

setup() { export CLUSTER_SIZE=0 && root_file && allow_coming_and_going; }
teardown() {
    local rc=0 name
    for name in a b; do ! member_runs $name || member_end $name || rc=1; done
    log_check || rc=1
    cleanup "$QFS_ROOT"
    return $rc
}

make_world() {
    rm -rf "$QFS_ROOT/d$1"
    "$QUORUMFS" init "$QFS_ROOT/d$1" --closed yes --listen "127.0.0.1:$(free_port)" >/dev/null
    members_start "$1"
}

worlds() { within 600 python3 -B "$BATS_TEST_DIRNAME/worlds.py" "$@" 3>&-; }

@test "two trees that differ only outside a part send the same" {
    make_world a && make_world b
    worlds "$(rounds_of 25 300)" "$QFS_ROOT"/m{a,b}
}

# bats test_tags=long
@test "the control: without any one rule for waking, a listing goes wrong" {
    local rule
    needs_failpoints
    for rule in inside step old_inside old_step; do
        QUORUMFS_FAILPOINTS="parts.wake.$rule=error" make_world a
        QFS_SEED=1 fails_with 'AssertionError: step' worlds 600 "$QFS_ROOT/ma"
        member_end a
    done
}
