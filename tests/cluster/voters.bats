#!/usr/bin/env bats
# Repairs in clusters that do not have three voters: one with a standby, and five with some down.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands

teardown() {
    local rc=0
    leave_cluster_test || rc=1
    [ ! -e "$QFS_ROOT/faketime-files" ] || xargs rm -f <"$QFS_ROOT/faketime-files"
    cluster_file_end && return $rc
}

says() { [ "$(said_by "$1" "$2")" = "$3" ]; }

voter_and_standby() {
    cluster_file 2
    allow_log 'voters tolerate|old copy'
    hand_over 1
    wait_until 30 quorumfs member demote "$M1" 2
    write_on 2 f old
}

# start_with_clock OFFSET N...
start_with_clock() {
    local program=$QUORUMFS
    QFS_PROGRAM=$program FAKETIME=$1 QUORUMFS=$BATS_TEST_DIRNAME/../fault/cluster/faketime.sh \
        members_start "${@:2}"
}

@test "the only voter does not serve from a snapshot that lacks one write" {
    voter_and_standby
    member_pause 1
    cp -a --sparse=always "$QFS_ROOT/d1" "$QFS_ROOT/copy"
    member_resume 1
    write_on 1 f new
    file_is 2 f new
    member_kill 1
    rm -r "$QFS_ROOT/d1"
    mv "$QFS_ROOT/copy" "$QFS_ROOT/d1"
    on 1 daemon_launch --auto-replace no
    on 1 wait_until 60 member_ready_or_dead
    same "exit status" "$(cat "$M1.exit")" 1
    grep 'member 2 says: .*old copy' "$M1.log"
    same "on the standby" "$(<"$M2/.quorum/local/f")" new
}

@test "the only voter starts beside a standby that runs, hangs or is down" {
    local fault
    voter_and_standby
    for fault in true member_pause member_kill; do
        member_stop 1
        $fault 2
        members_start 1
        same role "$(said_by 1 role)" leader
        write_on 1 f $fault
    done
}

@test "the standby of the only voter goes by that voter's clock" {
    voter_and_standby
    member_stop 2
    start_with_clock -7d 2
    wait_until 30 grep 'member 2: the clock .* behind .* count instead' "$M1/.quorum/health"
    write_on 2 f new
    (($(stat -c %Z "$M1/f") > EPOCHSECONDS - 3600))
}

# bats test_tags=slow
@test "two clocks of five that start first do not set the time" {
    cluster_file 5
    all_killed
    QUORUMFS_TIMEOUT=2s start_with_clock +9h 1 2
    wait_until 30 grep -x ok "$M1/.quorum/members/2/state"
    members_start 3 4 5
    wait_until 30 grep '^the clock .* ahead .* count instead' "$M1/.quorum/health"
    allow_log 'commit of .* failed: timed out' # its timeout is still short
    wait_until 30 write_on 1 f new
    (($(stat -c %Z "$M3/f") < EPOCHSECONDS + 3600))
}

# bats test_tags=slow
@test "a member that has replaced itself votes again while another of five is down" {
    cluster_file 5
    allow_log 'replace|voters tolerate'
    hand_over 1
    member_kill 5
    member_stop 4
    truncate -s 5 "$QFS_ROOT/d4/raft/starts"
    members_start 4
    wait_until 30 says 4 role follower
    same "id and voters" "$(said_by 4 member) $(said_by 4 voters)" '6 5'
    member_kill 3
    write_on 4 f "three of five"
}
