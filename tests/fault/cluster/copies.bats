#!/usr/bin/env bats
# An old copy or a clone of member 3 never votes, and never puts the original out.
# bats file_tags=slow
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load ../../lib/readers
load sick

setup() { sick_root && COPY=$QFS_ROOT/dcopy; }
teardown() { sick_end; }

write_some() { writer_start 1 && writes_go_on 30 && writer_stop && has_all_writes 3; }

# Machine 3 is put back to a snapshot that was taken while it ran.
revert() {
    copy_running 3 "$COPY"
    write_some
    machines_kill 3
    put_back 3 "$COPY"
}

is_replaced() {
    machine_launch 3
    recovers 3
    (($(said_by 3 member) > 3)) || fail "the old copy votes as member 3"
    same members "$(said_by 1 members)" 3
    has_all_writes 1 2 3
    machines_kill 1
    write_on 3 later "it votes"
}

@test "a snapshot of a running member comes back under a new id" {
    sick_cluster
    revert
    is_replaced
}

@test "a snapshot comes back under a new id without TLS too" {
    CLUSTER_KEY='' sick_cluster
    revert
    is_replaced
}

@test "a snapshot of the leader comes back under a new id" {
    sick_cluster
    leads 3
    revert
    is_replaced
}

@test "a copy of a stopped member comes back under a new id" {
    sick_cluster
    member_stop 3
    cp -a "$QFS_ROOT/d3" "$COPY"
    machines_start 3
    write_some
    member_stop 3
    put_back 3 "$COPY"
    is_replaced
}

@test "with auto-replace = no, a snapshot stays out" {
    sick_cluster
    revert
    echo 'auto-replace = no' >>"$QFS_ROOT/d3/quorumfs.conf"
    machine_launch 3
    fails_with 'stays down' recovers 3
    grep 'old.* copy' "$M3.log"
    same members "$(cd "$M1/.quorum/members" && echo *)" '1 2 3'
    write_on 1 later "the others go on"
}

@test "a snapshot and a lagging member that has seen the original later erase no write" {
    sick_cluster
    copy_running 3 "$COPY"
    write_some
    member_stop 2
    write_some
    machines_kill 1 3
    put_back 3 "$COPY"
    machine_launch 2
    machine_try 3
    on 2 member_ready
    ! write_on 2 later "by the vote of the copy" || fail "the old copy has voted"
    machines_start 1
    recovers 3
    has_all_writes 1 2 3
}

@test "a member that was only killed keeps its id" {
    local n
    sick_cluster
    writer_start 2
    for n in 3 1 3 1; do
        machines_kill $n
        writes_go_on 3
        machines_start $n
        recovers $n
        same "its id" "$(said_by $n member)" $n
    done
    writer_stop
    has_all_writes 1 2 3
}

clone_stays_out() {
    local address
    address=$(cat "$M1/.quorum/members/3/address")
    for _ in 1 2 3; do
        QUORUMFS_LISTEN=127.0.0.1:$(free_port) machine_launch copy
        wait_until 60 eval 'has_exited copy || has_exited 3'
        member_runs 3 || fail "the clone has put the original out"
        [[ $(exit_status copy) == [13] ]]
    done
    wait_until 30 all_are_healthy
    same "its address" "$(cat "$M1/.quorum/members/3/address")" "$address"
    member_stop 3
    machines_start 3
    recovers 3
    same "the id of the original" "$(said_by 3 member)" 3
    machines_kill 1
    write_on 3 later "it votes"
}

@test "an old clone at another address does not put the original out" {
    sick_cluster
    copy_running 3 "$COPY"
    write_some
    clone_stays_out
}

@test "a fresh clone at another address does not put the original out" {
    sick_cluster
    copy_running 3 "$COPY"
    clone_stays_out
}
