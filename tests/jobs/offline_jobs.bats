#!/usr/bin/env bats
# The README's jobs on three members through a long cut, with each value of `offline-reads`.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/linger
load jobs

setup_file() {
    export PATIENT=(--session-ttl 10s) QUORUMFS_CLOSE_TIMEOUT=10m
    netns_file 3
    cluster_file 3
    allow_log 'majority|lock: |timed out|session|commit'
}

teardown_file() { netns_cluster_end; }
setup() { enter_cluster_test; }

teardown() {
    jobs_kill 1 2 3
    plug 3
    leave_cluster_test
}

# The cut ends when another member has got the lock of the one that is cut off.
jobs_through_long_cut() { # jobs_through_long_cut VALUE
    local n
    for n in 1 2 3; do on "$n" restart HUP --offline-reads "$1"; done
    wait_all_serve
    jobs_start synced replace read watch register lock
    actor_start A setsid
    A open 3 "$M3/$T.lock" wc
    A flock 3 x
    unplug 3
    wait_until 60 flock -w 30 "$M1/$T.lock" true
    write_on 1 "$T/quiet" changed
    [ "$1" != fail ] || wait_until 30 test -s "$OUT/read.3.failed"
    [ "$1" != stale ] || becomes reads stale said_by 3 reads
    plug 3
    actors_end
    wait_all_follow
    jobs_judge "$1"
}

@test "with offline-reads = fail, the jobs are told of a long cut" {
    jobs_through_long_cut fail
}

@test "with offline-reads = wait, a long cut fails no read" {
    jobs_through_long_cut wait
    same "failed reads" "$(cat "$OUT"/read.*.failed)" ''
}

@test "with offline-reads = stale, a long cut fails no read" {
    jobs_through_long_cut stale
    same "failed reads" "$(cat "$OUT"/read.*.failed)" ''
}
