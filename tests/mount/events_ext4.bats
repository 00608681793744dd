#!/usr/bin/env bats
# A watcher beside the writer that does not look at the files gets the events of ext4.
# events_ext4.py has the writes, and the differences that are allowed.
load ../lib/harness
load ../lib/replay

BLOCK_SIZE=4096 # of the mount, and of ext4 on all but tiny disks

setup() {
    needs_failpoints
    enter_test
    mkdir "$S/ext4"
    is_usual_ext4 "$S" || mount_ext4
}

teardown() {
    ! mounted "$S/ext4" || unmount "$S/ext4"
    leave_test
}

# stdio reads and writes a block at a time, so the number of events depends on the size of blocks.
is_usual_ext4() { # is_usual_ext4 DIRECTORY
    [ "$(findmnt -no FSTYPE -T "$1" | tail -1)" = ext4 ] && [ "$(stat -f -c %S "$1")" = $BLOCK_SIZE ]
}

mount_ext4() {
    truncate -s 16M "$S/image"
    mkfs.ext4 -q -b $BLOCK_SIZE "$S/image"
    mount -o loop "$S/image" "$S/ext4" 2>"$S/loop.err" ||
        skip "there are no loop devices: $(cat "$S/loop.err")"
}

compare() { # compare STEPS
    within 120 python3 -B "$BATS_TEST_DIRNAME/events_ext4.py" "$T" "$S/ext4" "$QFS_SEED" "$1" 3>&-
}

@test "the comparison finds planted faults" {
    compare planted
}

@test "everyday writes cause the events that they cause on ext4" {
    local rounds=3
    [ -z "${QFS_GUEST:-}" ] || rounds=1
    compare "$(rounds_of $rounds $((rounds * 6)))"
}

# bats test_tags=slow
@test "a commit whose file stays open is told once, and the rest is as on ext4" {
    compare pauses
}
