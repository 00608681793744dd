#!/usr/bin/env bats
# A mount that 0.11.0 has made is kept for this program, and the other way round.
# shellcheck disable=SC2030,SC2031
load ../lib/harness
load ../lib/linger

by_old() { QUORUMFS=$old QFS_TEST_FAILPOINTS='' QFS_FAILPOINTS=0 "$@"; }

setup() {
    root_file
    old=$("$QFS_LIB/release.sh")
    "$old" init "$DIR"
    by_old daemon_start
    enter_test
    cd /
    echo old >"$T/f"
}

teardown() { leave_test && unmount_file; }

echo_is_one_revision() { expect_revisions 1 "echo $1 >'$T/f'" && holds "$T/f" "$1\n"; }

hold_open() {
    actor_start A
    A open 3 "$T/f" r
    A read 3 1
}

reads_on() {
    A read 3 2
    same "the rest" "$(said)" ld
}

@test "the mount of 0.11.0 is kept both ways" {
    hold_open
    restart HUP
    echo_is_one_revision up
    by_old restart HUP
    echo_is_one_revision down
    reads_on
}

@test "0.11.0 keeps a mount that this program has made" {
    needs_calls
    ! has_own_pids || skip "this is a container with pids of its own"
    daemon_stop
    daemon_start
    python3 "$BATS_TEST_DIRNAME/../mount/senders.py" disturb "$T/f" by_sendfile
    echo old >"$T/f"
    hold_open
    by_old restart HUP
    echo_is_one_revision down
    reads_on
}

# A mount of 0.10.0 can outlive two upgrades. The failpoint notes the options of such a one.
@test "a mount that truncates in OPEN is kept, and the log asks for a new one" {
    needs_calls
    needs_failpoints
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.mount.old=error daemon_start
    hold_open
    restart HUP
    expect_log 'an older release has made this mount.*: stop this daemon and start it again'
    echo_is_one_revision up
    reads_on
}
