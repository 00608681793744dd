#!/usr/bin/env bats
# What becomes of locks and leases when a machine is away, or applies nothing, for session-ttl.
# shellcheck disable=SC2153
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/linger
load ../lib/resume

setup_file() {
    export PATIENT=(--session-ttl 5s --election-timeout 2s)
    cluster_file 3 && allow_restarts && allow_log 'lock: a lock on .* is lost'
}
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    LOCKED=$T
    hand_over 1
    write_on 1 "$LOCKED" old
    becomes "locks of earlier cases" 0 n_rows holds "$M1"
}
teardown() {
    local id
    rm -f "$QFS_ROOT/hung"
    actors_end
    for id in 1 2 3; do on $id daemon_alive || on $id back; done
    leave_cluster_test
}

@test "a loss of the majority takes a lock only from a holder that uses it, not from one that polls" {
    local before
    each_kind A starts_holding "$M2"
    before=$(rows holds "$M2")
    LOCKED=told starts_holding B open "$M2"
    B epoll 3 4
    on 1 away KILL
    on 3 away KILL
    B epollw 4
    B fails ESTALE write 3 value
    each_kind A has_lost
    on 1 back
    wait_until 60 accepts_names 2
    on 2 has_recovered
    same locks "$(rows holds "$M2")" "$before"
    each_kind A has_lock
    has_lost B
}

@test "after too long a gap, holders can learn of the loss before others get their locks" {
    each_kind A starts_holding "$M2"
    A_open epoll 3 4
    each_kind B starts_waiting "$M1"
    on 2 away KILL
    actor_begin A_open epollw 4
    each_kind B gets_lock
    has_lost A_flock
    actor_end A_open
    on 2 back
    on 2 has_recovered
    each_kind A has_lost
}

@test "a lease with an open alive outlives one that was made after the crash" {
    mkdir "$M2/.quorum/leases/kept"
    echo 8s >"$M2/.quorum/leases/kept/ttl"
    actor_start A
    A open 3 "$M2/.quorum/leases/kept/alive" w
    hand_over 1
    on 2 restart KILL
    mkdir "$M1/.quorum/leases/other"
    echo 9s >"$M1/.quorum/leases/other/ttl"
    wait_until 60 test ! -e "$M1/.quorum/leases/other"
    [ -e "$M1/.quorum/leases/kept" ]
}

@test "a member that applies nothing holds up no lock, and keeps those that are in use" {
    needs_failpoints
    QUORUMFS_FAILPOINTS=replica.store=hold:$QFS_ROOT/hung on 2 restart HUP
    LOCKED=used starts_holding D open "$M2"
    each_kind A starts_holding "$M1"
    each_kind B starts_waiting "$M2"
    becomes waiters 4 n_rows waits "$M2"
    each_kind C starts_waiting "$M3"
    becomes waiters 8 n_rows waits "$M2"
    touch "$QFS_ROOT/hung"
    each_kind A closes
    each_kind C gets_lock
    rm "$QFS_ROOT/hung"
    becomes "waiters that have queued again" 4 n_rows waits "$M1"
    has_lock D
    each_kind C closes
    each_kind B gets_lock
}
