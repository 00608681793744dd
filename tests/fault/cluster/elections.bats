#!/usr/bin/env bats
# Elections on slow disks, with the default timeouts. Member 1 leads, and member 2 writes.
# bats file_tags=timed
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load sick

setup() { sick_root && slow_disks && sick_cluster && wait_until 30 all_are_healthy; }
teardown() { sick_end; }

# goes_on_after MILLISECONDS COMMAND...: all disks take so long for a flush.
goes_on_after() {
    local n term
    term=$(said_by 2 term)
    write_on 2 file before
    for n in 1 2 3; do disk_is $n "$1"; done
    "${@:2}"
    QFS_NAP=0.2 wait_until 30 write_on 2 file after
    figure "it took $(($(said_by 2 term) - term)) terms"
}

restart_leader() { member_stop 1 && machine_launch 1; }

@test "500 ms a flush: writes go on after a restart of the leader" { goes_on_after 500 restart_leader; }
@test "1 s a flush: writes go on after a restart of the leader" { goes_on_after 1000 restart_leader; }
@test "1 s a flush: writes go on after the leader's death" { goes_on_after 1000 machines_kill 1; }

@test "one follower with 1 s a flush: a restart of the leader fails no write" {
    writer_start 2 2>"$QFS_ROOT/failures"
    disk_is 3 1000
    for _ in 1 2 3; do
        writes_go_on 30
        restart_leader
        on 1 member_ready
        writes_go_on 30
        hand_over 1
    done
    writer_stop
    figure "writes paused for $(longest_gap_ms) ms"
    same "failed writes" "$(<"$QFS_ROOT/failures")" ''
    has_all_writes 1 2
}
