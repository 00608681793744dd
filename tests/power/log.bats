#!/usr/bin/env bats
# The log's writer on a recorded disk. QFS_STRIDE=N tries only every Nth flush.
load ../lib/harness
load ../crash/logscript
load disks

setup() {
    root_file
    cd "$QFS_ROOT" || return 1
    mkdir images shown
}

teardown() {
    local rc=0
    cd / || return 1
    log_check || rc=1
    cleanup "$QFS_ROOT"
    return $rc
}

disk_with() { # disk_with TYPE SIZE
    truncate -s "$2" images/d1
    "mkfs.$1" -q images/d1
    recording_begins
}

survives_each_cut() {
    local flush flushes
    mkdir d1/raft
    logscript create d1/raft
    sync d1
    logscript run d1/raft state
    recording_ends
    flushes=$(disks count record)
    ((flushes > 50)) || fail "only $flushes flushes were recorded"
    for ((flush = 0; flush < flushes; flush += ${QFS_STRIDE:-1})); do
        rm -rf cut
        disks cut images record cut "$QFS_SEED.$flush" --flush $flush
        plug_in cut
        log_is_whole d1/raft cut/state
        unplug
    done
}

# bats test_tags=slow
@test "appends, truncations, markers and installs on ext4 outlive a power failure before each flush" {
    disk_with ext4 512M
    survives_each_cut
}

# bats test_tags=long
@test "so they do on xfs" {
    disk_with xfs 320M
    survives_each_cut
}

# bats test_tags=long
@test "so they do on btrfs" {
    disk_with btrfs 320M
    survives_each_cut
}

# bats test_tags=timed
@test "under load an entry of 8 KiB costs one flush" {
    local flushes
    disk_with ext4 1G
    DIR=$QFS_ROOT/d1/data daemon_start
    echo counted >state
    within 120 python3 -c '
import os, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
for _ in range(400):
    os.pwrite(fd, os.urandom(8192), 0)' "$MNT/f"
    : >state
    daemon_stop
    recording_ends
    flushes=$(disks count record)
    echo "# $flushes flushes for 400 entries" >&3
    ((flushes >= 400 && flushes < 520))
}
