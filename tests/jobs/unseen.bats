#!/usr/bin/env bats
# The close of a writer that the daemon cannot see waits for a majority too. The daemon of member 1
# has a pid namespace of its own, or no right to inspect other users.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster

setup_file() {
    export PATIENT=(--session-ttl 1h)
    # The leak check of a sanitizer needs both.
    export ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0"
    cluster_file 2
    allow_log 'commit of .* failed|majority|2 voters|the incomplete writes|SYS_PTRACE is missing'
}

teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }

teardown() {
    member_resume 2
    actors_end
    leave_cluster_test
}

# begin_close WRAPPER CLOSE-TIMEOUT: actor A has written, and closes when no leader is left.
begin_close() {
    printf '#!/bin/sh\nexec %s "%s" "$@"\n' "$1" "$QUORUMFS" >"$QFS_ROOT/wrapper"
    chmod 755 "$QFS_ROOT/wrapper"
    member_stop 1
    QUORUMFS=$QFS_ROOT/wrapper QUORUMFS_TIMEOUT=1s QUORUMFS_CLOSE_TIMEOUT=$2 \
        QUORUMFS_OFFLINE_READS=fail members_start 1
    wait_until 60 write_on 1 "$T" old
    wait_until 30 chmod 666 "$M1/$T"
    actor_start A as 1234
    A open 3 "$M1/$T" wt
    A write 3 new
    member_pause 2
    becomes leader 0 said_by 1 leader
    actor_begin A close 3
}

CONTAINED='unshare --pid --fork --kill-child'

outlasts_outage() {
    waits "${ACTOR_PID[A]}"
    fails_with "$TIMED_OUT" mkdir "$M1/$T.d"
    actor_waits A
    member_resume 2
    actor_end A
    wait_until 30 file_is 2 "$T" new
}

@test "in another pid namespace, a close waits until the majority is back" {
    begin_close "$CONTAINED" 10m
    outlasts_outage
}

@test "so does that of a user who may not be inspected" {
    begin_close 'setpriv --bounding-set -sys_ptrace' 10m
    outlasts_outage
}

@test "it fails when close-timeout has passed" {
    begin_close "$CONTAINED" 2s
    actor_end A ETIMEDOUT
}

@test "its caller can be killed, and the write is stored all the same" {
    begin_close "$CONTAINED" 10m
    waits "${ACTOR_PID[A]}"
    actor_signal A KILL
    member_resume 2
    wait_until 30 file_is 2 "$T" new
}
