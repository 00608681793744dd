#!/usr/bin/env bats
# The last write of a log is damaged. After a power failure, the database may lack it too.
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load sick

setup() { sick_root; }
teardown() { sick_end; }

damage_last_write() { # damage_last_write N
    local dir=$QFS_ROOT/d$1
    write_on "$1" file first
    copy_running "$1" "$QFS_ROOT/older"
    write_on "$1" earlier intact
    python3 -c '
import os, sys
os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_DSYNC), b"the last write")' "$QFS_ROOT/m$1/file"
    machines_kill "$1"
    rm "$dir"/state-*
    cp "$QFS_ROOT"/older/state-* "$dir"
    damage_log "$dir"
}

damage_log() { # damage_log DIR
    local dir=$1 file at
    IFS=: read -r file at _ < <(grep -Habo 'the last write' "$dir"/raft/open-*)
    printf T | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
    fails_with DAMAGED "$QUORUMFS" check "$dir"
}

@test "a member with intact peers replaces itself" {
    sick_cluster
    damage_last_write 3
    machine_launch 3
    recovers 3
    everywhere file 'the last write'
}

@test "a lone member does not start, and its remedy keeps the earlier writes" {
    "$QUORUMFS" init "$QFS_ROOT/d1"
    machines_start 1
    damage_last_write 1
    machine_try 1
    same status "$(exit_status 1)" 1
    eval "$(grep -o 'truncate -s .*' "$QFS_ROOT/m1.log")"
    machines_start 1
    file_is 1 earlier intact
    file_is 1 file first
}

@test "if the database has the damaged write, the remedy keeps it" {
    cd "$QFS_ROOT"
    "$QUORUMFS" init d1
    machines_start 1
    write_on 1 file 'the last write'
    machines_kill 1
    damage_log d1
    machine_try 1
    grep 'without "raft", and then run quorumfs restore' m1.log
    fails_with 'quorumfs restore COPY' "$QUORUMFS" check d1
    run "$QUORUMFS" restore d1 new
    [[ $status == 1 && $output == *'this one without "raft"'* && $output != *truncate* ]]
    mv d1 copy
    rm -r copy/raft
    "$QUORUMFS" restore copy d1 2>&1 | grep 'warning: restore: '
    machines_start 1
    file_is 1 file 'the last write'
}
