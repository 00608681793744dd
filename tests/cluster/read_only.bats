#!/usr/bin/env bats
# Member 3 and a reader have the option `ro`. Their watchers hear of what the others change.
# shellcheck disable=SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/read_only

start_read_only() { on "$1" daemon_launch -o ro && on "$1" member_ready; }

setup_file() {
    cluster_file 3
    member_stop 3
    start_read_only 3
}
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    started=()
    mkdir -p "$M1/$T/d"
    echo old >"$M1/$T/f"
}
teardown() {
    kill "${started[@]}" 2>/dev/null || true
    leave_cluster_test
}

heard() { paste -sd ' ' "$QFS_ROOT/heard"; }

hears_of_changes() { # hears_of_changes MOUNT
    local d=$M1/$T/d
    wait_until 30 test -d "$1/$T/d"
    watch "$QFS_ROOT/heard" -m -e create,close_write,move,delete --format %e:%f "$1/$T/d"
    echo 1 >"$d/a"
    becomes events 'CREATE:a CLOSE_WRITE,CLOSE:a' heard
    holds "$1/$T/d/a" '1\n'
    mv "$d/a" "$d/b"
    becomes events 'CREATE:a CLOSE_WRITE,CLOSE:a MOVED_FROM:a MOVED_TO:b' heard
    rm "$d/b"
    becomes events 'CREATE:a CLOSE_WRITE,CLOSE:a MOVED_FROM:a MOVED_TO:b DELETE:b' heard
}

@test "a member's watchers are told, and its mount stays read-only" {
    hears_of_changes "$M3"
    looks_read_only "$M3" "$M3/$T/f"
    refuses_changes "$M3" "$T"
}

@test "the watchers of a read-only reader are told" {
    reader_join r1 "$(reader_line --read-only)" >/dev/null
    start_read_only r1
    hears_of_changes "$QFS_ROOT/mr1"
    looks_read_only "$QFS_ROOT/mr1" "$QFS_ROOT/mr1/$T/f"
    refuses_changes "$QFS_ROOT/mr1" "$T"
    member_end r1
}
