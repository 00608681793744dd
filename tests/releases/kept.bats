#!/usr/bin/env bats
# A mount that 0.10.0 has made is kept for this program, and the other way round.
# shellcheck disable=SC2030,SC2031
load ../lib/harness
load ../lib/linger
load old

setup() {
    root_file
    old=$(program_of "$RELEASE_BEFORE")
    "$old" init "$DIR"
    QFS_TEST_FAILPOINTS='' by "$old" daemon_start
    allow_log 'an older release has made this mount'
    enter_test
    cd /
    echo old >"$T/f"
}

teardown() { leave_test && unmount_file; }

go_back() { QFS_TEST_FAILPOINTS='' by "$old" restart HUP; }
echo_is_one_revision() { expect_revisions 1 "echo $1 >'$T/f'" && holds "$T/f" "$1\n"; }

@test "the mount of 0.10.0 is kept both ways, and the log asks for a new one" {
    needs_whole_sendfile
    actor_start A
    A open 3 "$T/f" r
    A read 3 1
    restart HUP
    expect_log 'an older release has made this mount.*: stop this daemon and start it again'
    echo_is_one_revision up
    go_back
    echo_is_one_revision down
    A read 3 2
    same "the rest" "$(said)" ld
}

@test "0.10.0 replaces a mount that this program has made" {
    needs_whole_sendfile
    daemon_stop
    daemon_start
    python3 "$BATS_TEST_DIRNAME/../mount/senders.py" disturb "$T/f" by_sendfile
    allow_log 'mount options'
    go_back
    expect_log 'it has other mount options'
    echo_is_one_revision down
}

@test "a writable mapping that lives through the upgrade fails loudly" {
    needs_shared_mappings
    allow_restarts
    actor_start A
    A open 3 "$T/f" +
    A mmap 3 0 s 4
    A mwrite 0 0 O
    A msync 0
    A mwrite 0 1 L
    restart HUP
    # The kernel chooses when it writes the page back, and so to which of the two daemons.
    actor_send A msync 0
    ! actor_answer A || fail "msync has succeeded"
    case $SAID in
    ESTALE) expect_log 'are lost: the member stops' ;;
    EIO) expect_log 'shared mapping, so what was written there is dropped' ;;
    ENOTCONN) ;; # it came while neither daemon served
    *) fail "msync has failed with $SAID" ;;
    esac
    actors_end
    holds "$T/f" 'Old\n'
    echo_is_one_revision new
}
