#!/usr/bin/env bats
# Clients that send nonsense, too much or too little. rude.py has the cases.
# shellcheck disable=SC2030,SC2031,SC2034 # variables for the harness, some only in a subshell

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    api_file
    allow_log 'etcd: (dropped|refused) a (client|call)'
}
teardown_file() { unmount_file; }
setup() { enter_test; }

teardown() {
    local gauge
    for gauge in connections calls request_bytes unsent_bytes; do
        becomes "$gauge afterwards" 0 api_metric $gauge || return 1
    done
    leave_test
}

# with_own_api COMMAND...: on a member that is started for it.
with_own_api() (
    DIR=$S/data MNT=$QFS_ROOT/own$BATS_TEST_NUMBER ETCD=127.0.0.1:$(api_port)
    daemon_start --etcd "http://$ETCD" && "$@"
    status=$?
    daemon_stop && return $status
)

@test "malformed frames and malformed HTTP end their connection, with a reason" { rude frames; }

@test "a malformed, deep or huge request is refused, and the connection goes on" { rude messages; }

@test "Txns are nested 16 deep, and no deeper" { rude deep; }

@test "a client that reads late loses nothing, and a long answer holds up no short one" {
    head -c 100000 /dev/zero >large
    rude greedy "${T#"$MNT"}/large"
    rude fair "${T#"$MNT"}/large"
}

@test "requests in a pipeline are answered in order" { rude pipeline; }

@test "a client may cancel thousands of calls" { rude cancel; }

# bats test_tags=slow
@test "unfinished requests take bounded memory, and others are served" {
    needs_failpoints # on a busy machine the first would be given up before the last is sent
    QUORUMFS_TEST_ETCD_PATIENCE_MS=600000 with_own_api rude hoard
}

@test "a client that takes no answers takes bounded memory, and others are served" {
    head -c 1000000 /dev/urandom | tee a >b
    rude deaf
}

# bats test_tags=slow
@test "a client that stalls is dropped" {
    needs_failpoints
    QUORUMFS_TEST_ETCD_PATIENCE_MS=5000 with_own_api rude stall
}

@test "connections leave descriptors to the mount, and silent ones make room" {
    printf '#!/bin/sh\nexec prlimit --nofile=1024 "%s" "$@"\n' "$QUORUMFS" >"$S/limited"
    chmod +x "$S/limited"
    QUORUMFS=$S/limited with_own_api rude crowd 495
}

# bats test_tags=long
@test "10,000 connections are served, and the next one is refused" {
    (($(ulimit -Hn) >= 14000)) || skip "this machine allows too few descriptors"
    rude crowd 10000
}
