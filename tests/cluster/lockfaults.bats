#!/usr/bin/env bats
# A lock has one holder, and is never stuck: over a restart, and on a disk that is nearly full.
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/actor
load ../lib/linger
load ../lib/disks

setup_file() {
    export CLUSTER_SIZE=3
    root_file && allow_coming_and_going && allow_restarts && allow_full_disks && small_disk 1 &&
        cluster_init || return 1
    export QUORUMFS_FAILPOINTS=fs.notebook.frozen=hold:$QFS_ROOT/frozen
    members_start && wait_all_serve && hand_over 1 && wait_all_follow
}
teardown_file() { disks_cluster_end; }
setup() { enter_cluster_test; }
teardown() {
    actors_end
    rm -f "$QFS_ROOT/frozen"
    make_room 1
    leave_cluster_test
}

has_waiters() { [ "$(grep -c $'\twaits\t' "$M1/.quorum/holders")" = "$1" ]; }
nothing_is_locked() { [ -z "$(cat "$M1/.quorum/holders")" ]; }
is_frozen() { grep -q ' rw-p .*quorumfs-notebook' "/proc/$(on "$1" daemon_pid)/maps"; }

@test "a lock that becomes free while its waiter's daemon leaves is not granted there" {
    needs_failpoints
    write_on 2 "$T" x
    actor_start A
    actor_start B
    actor_start C
    A open 3 "$M1/$T" +
    B open 3 "$M2/$T" +
    C open 3 "$M2/$T" +
    A flock 3 x
    A lock 3 w
    actor_begin B flockw 3 x
    actor_begin C lockw 3 w
    wait_until 30 has_waiters 2
    touch "$QFS_ROOT/frozen"
    kill -HUP "$(on 2 daemon_pid)"
    wait_until 30 is_frozen 2
    A flock 3 u
    A lock 3 u
    rm "$QFS_ROOT/frozen"
    on 2 daemon_gone 0
    if linux_is_at_least 6.9; then
        actor_waits B
        actor_waits C
        on 2 back
        actor_end B
        actor_end C
        A fails EAGAIN lock 3 w
        B flock 3 u
        C lock 3 u
    else
        actor_end B ESHUTDOWN
        actor_end C ESHUTDOWN
        on 2 back
    fi
    wait_until 30 nothing_is_locked
    wait_until 30 accepts_names 2
    B flock 3 x
    A fails EAGAIN flock 3 x
}

@test "locks are given back, and leases revoked, while the leader's disk refuses writes" {
    local id
    wait_until 30 nothing_is_locked
    for id in 1 2; do
        write_on "$id" "$T-$id" x
        mkdir "$QFS_ROOT/m$id/.quorum/leases/$T-$id"
        actor_start "A$id"
        "A$id" open 3 "$QFS_ROOT/m$id/$T-$id" +
        "A$id" flock 3 x
        "A$id" lock 3 w
        "A$id" open 4 "$QFS_ROOT/m$id/.quorum/locks/$T-$id" w
    done
    actor_start B
    B open 3 "$M3/$T-2" +
    actor_begin B flockw 3 x
    wait_until 30 has_waiters 1
    fill_disk 1 $((40 << 20))
    wait_until 30 refuses_writes 2
    for id in 1 2; do
        "A$id" flock 3 u
        "A$id" close 3
        "A$id" close 4
        rmdir "$QFS_ROOT/m$id/.quorum/leases/$T-$id"
    done
    actor_end B
    B close 3
    wait_until 30 nothing_is_locked
    refuses_writes 2
    same repairs "$(said_by 1 lock_repairs) $(said_by 2 lock_repairs)" "0 0"
}

@test "a call that gives up takes nothing from another process with the same open file" {
    wait_until 30 write_on 1 "$T" x
    actor_start A
    A open 3 "$M1/$T" +
    A flock 3 x
    actor_start B
    B open 3 "$M2/$T" +
    actor_fork B C
    actor_begin B flockw 3 x
    wait_until 30 has_waiters 1
    actor_begin C flockw 3 x
    waits "${ACTOR_PID[C]}"
    actor_signal B KILL
    A flock 3 u
    actor_end C
    A fails EAGAIN flock 3 x
}

is_asked_or_over() { [ -e "$QFS_ROOT/restart" ] || ! process_runs "$1"; }

# bats test_tags=timed
@test "restarts while 40 waiters are granted their locks give no second holder" {
    local python
    wait_until 30 accepts_names 1
    within 1100 python3 -B "$BATS_TEST_DIRNAME/lockrestarts.py" "${QFS_LOCK_RESTARTS:-200}" "$M1" "$M2" \
        "$M2.pid" "$QFS_ROOT/restart" >&3 &
    python=$!
    while wait_until 120 is_asked_or_over "$python" && [ -e "$QFS_ROOT/restart" ]; do
        on 2 daemon_gone 0
        on 2 back
        wait_until 30 accepts_names 2
        rm "$QFS_ROOT/restart"
    done
    wait "$python"
}
