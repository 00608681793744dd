#!/usr/bin/env bats
# A daemon that is told to stop while its start waits for a majority.
load ../lib/harness
load ../lib/cluster

setup() {
    export CLUSTER_SIZE=3 PATIENT=()
    root_file
    allow_coming_and_going
    cluster_init
    export QUORUMFS_TIMEOUT=10m
}

teardown() {
    [ -z "${server:-}" ] || kill -9 "$server"
    cluster_file_end
}

listens() {
    local first=${CLUSTER_LIST%%,*}
    ! port_is_free "${first##*:}"
}

@test "serve stops without waiting for its timeout" {
    "$QUORUMFS" serve "$QFS_ROOT/d1" --etcd off 2>"$QFS_ROOT/served" 3>&- &
    server=$!
    wait_until 30 listens
    kill -TERM "$server"
    wait_until 60 grep 'serve: stopped' "$QFS_ROOT/served"
    wait "$server"
    server=''
}

@test "mount stops without waiting for its timeout" {
    on 1 daemon_launch
    wait_until 30 listens
    member_end 1
}
