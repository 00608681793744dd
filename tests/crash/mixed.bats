#!/usr/bin/env bats
# This release and 0.11.0 follow each other through a truncation and an install.
# Each starts with what the other one has left after kill -9.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster

setup() {
    NEW=$QUORUMFS
    OLD=$("$QFS_LIB/release.sh")
    export CLUSTER_SIZE=3
    root_file
    cd "$QFS_ROOT" || return 1
    allow_coming_and_going
    allow_busy_machine
    allow_log 'commit: '
}

teardown() {
    leave_cluster_test && cluster_file_end
}

log_has() { grep -rqs "$2" "d$1/raft"; } # log_has N TEXT
log_lacks() { ! log_has "$@"; }
hashes_agree() { [ "$(cat m?/.quorum/hash | sort -u | wc -l)" = 1 ]; }

# Member 1 leads, and logs a write that the others never get. Then all are killed.
log_an_entry_alone() {
    local writer
    hand_over 1
    write_on 1 f acknowledged
    python3 -c '
import os, signal, sys
fd = os.open("m1/f", os.O_WRONLY | os.O_DSYNC)
for pid in sys.argv[1:]:
    os.kill(int(pid), signal.SIGKILL)
os.write(fd, b"never-committed")' "$(on 2 daemon_pid)" "$(on 3 daemon_pid)" 3>&- &
    writer=$!
    wait_until 30 log_has 1 never-committed
    member_kill 1
    if wait "$writer"; then fail "the write was acknowledged"; fi
    on 2 daemon_gone 137
    on 3 daemon_gone 137
    umount -l m2 m3
}

first_returns_as() { # first_returns_as PROGRAM
    QUORUMFS=$1 members_start 1
    wait_all_serve
    everywhere f acknowledged
    wait_until 30 hashes_agree
    same "its id" "$(said_by 1 member)" 1
    member_kill 1
    within 60 "$OLD" check d1
    within 60 "$NEW" check d1
}

follows() { # follows PROGRAM-OF-1 PROGRAM-OF-THE-OTHERS
    QUORUMFS=$OLD cluster_init --election-timeout 2s
    QUORUMFS=$2 members_start 2 3
    QUORUMFS=$1 members_start 1
    wait_all_serve

    log_an_entry_alone
    QUORUMFS=$2 members_start 2 3
    wait_until 30 write_on 2 g first
    first_returns_as "$1"
    log_lacks 1 never-committed
    first_returns_as "$2"

    wait_until 30 write_on 2 g missed-by-the-first
    echo wipe >m2/.quorum/compact
    wait_until 60 grep -q 'history is wiped' m2.log
    wait_until 60 grep -q 'history is wiped' m3.log
    first_returns_as "$1"
    grep 'is installed' m1.log
    log_lacks 1 acknowledged
    first_returns_as "$2"
}

@test "this release follows 0.11.0" {
    follows "$NEW" "$OLD"
}

@test "0.11.0 follows this release" {
    follows "$OLD" "$NEW"
}
