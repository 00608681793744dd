#!/usr/bin/env bats
# Programs on three mounts and clients of etcd's API work on the same keys while leaders die. One
# order of all calls explains what they see, and a watcher misses nothing.

load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/trouble

setup_file() {
    export QFS_TIMEOUTS=wanted
    ! is_timed || export QUORUMFS_TIMEOUT=2s
    api_cluster_file 3
    allow_log 'commit: commit of .* failed: (timed out without a quorum|input/output error)'
    allow_log 'commit: uncommitted changes to .* are lost: the member stops'
    allow_log 'replay: replaced a worker that was stuck'
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test && wait_all_serve; }
teardown() { leave_cluster_test; }

# load_both TREE SEED OPS GROUPS FIRST: the watcher begins at member FIRST.
load_both() {
    local history=$QFS_ROOT/$1 servers=("$E1" "$E2" "$E3") files status=0
    within 300 linload run "$history" "$2" 2 "$3" "$4" 20 "$1" "$M1" "$M2" "$M3" 3>&- &
    files=$!
    within 300 "$BATS_TEST_DIRNAME/api_load.py" "$history" "$2" 2 "$3" "$4" 20 "$1" \
        "${servers[@]:$5-1}" "${servers[@]:0:$5-1}" >"$history-watcher" 3>&- || status=1
    wait "$files" && return $status
}

# decide TREE GROUPS: a history that lincheck cannot decide has shown nothing, and fails.
decide() {
    local history=$QFS_ROOT/$1
    within 150 linload final "$history" "$2" "$1" "$M1" "$M2" "$M3"
    lincheck "$history".* >"$history" || fail "$(head -c 30000 "$history")"
    echo "# $(tail -1 "$history"); $(<"$history-watcher")" >&3
}

one_hash() { [ "$(timeout 30 sort -u "$QFS_ROOT"/m?/.quorum/hash | wc -l)" = 1 ]; }

all_are_sound() {
    local id
    wait_until 30 one_hash
    all_killed # the last member to stop in order would wait for a quorum
    for id in $(members); do within 60 "$QUORUMFS" check "$QFS_ROOT/d$id"; done
}

@test "files and keys are linearizable together while the leader is killed" {
    local old load
    old=$(leader)
    mkdir "$M1/$T"
    load_both "$T" "$QFS_SEED" 60 8 "$old" 3>&- &
    load=$!
    wait_until 30 test -s "$QFS_ROOT/$T.50" -a -s "$QFS_ROOT/$T.0"
    kill -9 "$(on "$old" daemon_pid)"
    on "$old" daemon_gone 137
    new_leader "$old"
    members_start "$old"
    wait "$load"
    decide "$T" 8
    all_are_sound
}

# rounds KIND...: long histories under these faults of lib/trouble.bash.
rounds() {
    local round seed
    for round in $(seq "${QFS_ROUNDS:-3}"); do
        seed=$((QFS_SEED + BATS_TEST_NUMBER * 100 + round))
        mkdir "$M1/$T-$round"
        trouble_during "$*" "$seed" load_both "$T-$round" "$seed" 200 20 "$(leader)" ||
            fail "seed $seed: the load failed; faults: $(cat "$QFS_ROOT/trouble.log")"
        grep -q ' end ' "$QFS_ROOT/trouble.log"
        decide "$T-$round" 20
    done
    all_are_sound
}

# bats test_tags=timed
@test "leaders are killed again and again" { rounds leader-kill; }

# bats test_tags=timed
@test "members are killed, paused and stopped" {
    rounds kill pause stop leader-kill leader-pause leader-stop
}
