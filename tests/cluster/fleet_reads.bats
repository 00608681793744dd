#!/usr/bin/env bats
# What programs on readers see while members and other readers die and sleep. Each machine feeds one
# reader, so the five readers stand in chains. The programs run on r3, r4 and r5, which came last.
# shellcheck disable=SC2016,SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/trouble

FAULTS='kill pause stop leader-kill leader-pause aimed-kill aimed-pause'

setup_file() {
    local name
    export QUORUMFS_TIMEOUT=2s QUORUMFS_FEEDS=1 QFS_TIMEOUTS=wanted
    cluster_file 3 && allow_readers || return 1
    allow_log 'commit: commit of .* failed: (timed out without a quorum|input/output error)'
    allow_log 'commit: uncommitted changes to .* are lost: the member stops'
    allow_log 'replay: replaced a worker that was stuck'
    allow_log 'serving .* before it has caught up'
    for name in r1 r2 r3 r4 r5; do readers_add "$name" || return 1; done
}
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test && wait_all_serve
    mounts=("$QFS_ROOT"/mr{3,4,5})
}
teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || { readers_report && cat "$QFS_ROOT/trouble.log"; }
    leave_cluster_test
}

trouble_aim() { echo "r$((RANDOM % 2 + 1))"; }

anew() { readers_end r3 r4 r5 && readers_start r3 r4 r5; }

@test "no read is older than reads-behind" {
    TROUBLE_TENTHS=40 trouble_during "$FAULTS" "$QFS_SEED" within 120 python3 -B \
        "$BATS_TEST_DIRNAME/../programs/bounded.py" 40 1 "$QFS_ROOT/mr3/$T" "$QFS_ROOT"/mr{4,5}/"$T" >&3
}

@test "with reads-behind = 0, reads and writes are linearizable" {
    local round history
    QUORUMFS_READS_BEHIND=0 anew
    for round in 1 2 3; do
        history=$QFS_ROOT/$T.$round
        wait_until 60 mkdir -p "${mounts[0]}/$T.$round"
        trouble_during "$FAULTS" $((QFS_SEED + round)) \
            within 300 linload run "$history" $((QFS_SEED + round)) 4 200 20 20 "$T.$round" "${mounts[@]}"
        within 150 linload final "$history" 20 "$T.$round" "${mounts[@]}"
        lincheck "$history".* >"$history" || true
        [[ $(tail -1 "$history") == *': linearizable' ]] || fail "$(head -c 30000 "$history")"
        tail -1 "$history" >&3
    done
    anew
}
