#!/usr/bin/env bats
# Elections on slow disks, with the default timeouts. Member 1 leads.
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

is_not_leading() { [ "$(said_by "$1" role)" != leader ]; }

fails_no_write() {
    writes_go_on 30
    writer_stop
    figure "writes paused for $(longest_gap_ms) ms"
    same "failed writes" "$(head -5 "$QFS_ROOT/failures")" ''
    has_all_writes 3
}

@test "one follower with 1 s a flush: a restart of the leader fails no write" {
    writer_start 3 2>"$QFS_ROOT/failures"
    disk_is 2 1000
    writes_go_on 30
    restart_leader
    fails_no_write
}

# A put then takes several of those flushes, and longer than the default timeout.
@test "one follower with 1 s a flush: no write fails while the leader is away" {
    member_stop 3
    QUORUMFS_TIMEOUT=30s machines_start 3
    writer_start 3 2>"$QFS_ROOT/failures"
    disk_is 2 1000
    writes_go_on 30
    member_stop 1
    writes_go_on 1
    machines_start 1
    fails_no_write
}

# An idle leader cannot know of the slow disk, and picks the lowest id.
@test "one follower with 1 s a flush: no write fails if the leader hands over to that one" {
    writer_start 3 2>"$QFS_ROOT/failures"
    kill -STOP "$WRITER"
    has_all_writes 2
    disk_is 2 1000
    kill "$(on 1 daemon_pid)"
    wait_until 30 is_not_leading 1
    kill -CONT "$WRITER"
    wait_until 30 has_exited 1
    machines_start 1
    fails_no_write
}
