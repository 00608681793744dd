#!/usr/bin/env bats
# Reads wait for a majority only while one can come. Each case has a cluster of two with a reader.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/linger
load ../lib/readers

setup() {
    export PATIENT=(--session-ttl 1h)
    cluster_file 2
    allow_readers
    allow_log 'another cluster|removed from the cluster|2 voters|timed out|session'
    write_on 1 f old
    readers_add r
    R=$QFS_ROOT/mr
}

teardown() {
    actors_end
    readers_end
    force_unmount "$R"
    cluster_file_end
}

# read_waits ACTOR MACHINE: it does so when that machine has noticed the outage.
read_waits() {
    wait_until 60 says "$2" 'writes are refused'
    actor_start "$1"
    actor_begin "$1" get "$QFS_ROOT/m$2/f"
    actor_waits "$1"
}

@test "after a restore, reads fail on a member and a reader that were left running" {
    member_end 1
    read_waits A 2
    read_waits B r
    mv "$QFS_ROOT/d1" "$QFS_ROOT/before"
    "$QUORUMFS" restore "$QFS_ROOT/before" "$QFS_ROOT/d1" >/dev/null
    members_start 1
    actor_end A ETIMEDOUT
    fails_with "$TIMED_OUT" within 30 cat "$M2/f"
    member_end 2 # the reader waits for as long as a member of its cluster answers
    actor_end B ETIMEDOUT
    fails_with "$TIMED_OUT" within 30 cat "$R/f"

    # The restore is undone, so the next outage may end.
    member_end 1
    rm -r "$QFS_ROOT/d1" && mv "$QFS_ROOT/before" "$QFS_ROOT/d1"
    members_start 1 2
    wait_until 60 file_is r f old
    member_end 1
    member_end 2
    read_waits C r
    members_start 1 2
    actor_end C
}

@test "a read that waits fails when its machine learns that it was removed" {
    local id
    id=$(reader_id r)
    member_end r
    within 60 "$QUORUMFS" member remove "$id" --mount "$M1"
    member_pause 1
    member_pause 2
    refused_reader_start r
    read_waits A r
    member_resume 1
    member_resume 2
    on r daemon_gone 3
    if actor_answer A; then fail "a removed reader has served a file"; fi
    fails_with 'not connected' within 30 cat "$R/f"
}
