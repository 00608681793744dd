#!/usr/bin/env bats
# Programs count under locks on three members and a chain of readers, beside busy loops, while
# daemons restart, crash and stand still, disks fill up, and machines come back by a copy of the
# database. No count is lost, and no waiter is left. QFS_LOCK_SECONDS says for how long (240).
# shellcheck disable=SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/linger
load ../lib/disks

MACHINES=(1 2 3 r1 r2 r3 r4)

setup_file() {
    local name
    export CLUSTER_SIZE=3 QUORUMFS_FEEDS=1 QUORUMFS_TEST_MARKER_BYTES=60000
    root_file && allow_coming_and_going && allow_readers && allow_restarts && allow_full_disks || return 1
    allow_log '(replica|replay): |commit: commit of .* failed|lock: a lock on .* is lost|lock: the kernel may'
    small_disk 1 && small_disk 2 && small_disk 3 && cluster_init --session-ttl 3s --retain revisions:2000 &&
        members_start && wait_all_serve || return 1
    for name in r1 r2 r3 r4; do readers_add "$name" || return 1; done
}
teardown_file() { readers_end && disks_cluster_end; }
setup() { enter_cluster_test; }
teardown() {
    local id
    touch "$QFS_ROOT/end"
    [ ${#BUSY[@]} = 0 ] || kill "${BUSY[@]}"
    for id in 1 2 3; do make_room "$id"; done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || { readers_report && cat "$QFS_ROOT/troubles"; }
    leave_cluster_test
}

for_a_while() { # for_a_while MS: a fault, or the quiet after it, lasts so long at most
    local end=$(($(date +%s%3N) + RANDOM % $1))
    while (($(date +%s%3N) < end)); do nap; done
}

fill_disks() {
    local id left=$(((RANDOM % 2 ? 40 : 12) << 20))
    for id; do fill_disk "$id" "$left"; done
    for_a_while 5000
    for id; do make_room "$id"; done
}

# The others write so much meanwhile that the machine may need a copy.
stand_still() {
    member_pause "$1"
    for_a_while 8000
    for _ in {1..8}; do
        within 20 dd if=/dev/urandom of="$QFS_ROOT/m$(others "$1" | head -1)/large" bs=200K count=1 2>/dev/null || break
    done
    member_resume "$1"
}

make_trouble() {
    local name=${MACHINES[RANDOM % ${#MACHINES[@]}]} kind=$((RANDOM % 8))
    echo "$(date +%T) $kind $name" >>"$QFS_ROOT/troubles"
    case $kind in
        0 | 1) on "$name" restart HUP ;;
        2) on "$name" restart KILL ;;
        3) fill_disks "$(wait_leader)" ;;
        4) fill_disks 1 2 3 ;;
        5) stand_still "$((RANDOM % 3 + 1))" ;;
        6) stand_still "$name" ;;
        7) within 20 bash -c "echo $((RANDOM % 3 + 1)) >'$M1/.quorum/leader'" 2>/dev/null || true ;;
    esac
}

has_no_locks() { [ -z "$(cat "$M1/.quorum/holders")" ]; }

@test "no count is lost, and no waiter is left" {
    local seconds=${QFS_LOCK_SECONDS:-240} counting name end
    needs_failpoints
    RANDOM=$QFS_SEED
    for name in r1 r2 r3 r4; do said_by "$name" depth; done | grep -qvx 1 # a reader feeds a reader
    for _ in 1 2; do
        timeout $((seconds + 300)) sh -c 'while :; do :; done' 3>&- &
        BUSY+=($!)
    done
    within $((seconds + 600)) python3 -B "$BATS_TEST_DIRNAME/lockcount.py" "$QFS_ROOT/end" \
        "${MACHINES[@]/#/$QFS_ROOT/m}" >&3 &
    counting=$! end=$((SECONDS + seconds))
    while ((SECONDS < end)) && process_runs "$counting"; do
        for_a_while 3000
        make_trouble
    done
    touch "$QFS_ROOT/end"
    wait "$counting"
    wait_until 60 has_no_locks
    echo "# $(wc -l <"$QFS_ROOT/troubles") troubles, $(cat "$QFS_ROOT"/m*.log | grep -c 'is installed') copies" >&3
    grep -q 'is installed' "$QFS_ROOT"/m*.log
    grep -q 'is nearly full' "$QFS_ROOT"/m*.log
}
