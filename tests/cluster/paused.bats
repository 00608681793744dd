#!/usr/bin/env bats
# Machines that are paused together with their network. They have the program's own timeouts.
# bats file_tags=timed
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers

setup_file() {
    export QUORUMFS_OFFLINE_READS=stale
    unset QUORUMFS_TIMEOUT
    netns_file 4 && cluster_file 3 && allow_readers && hand_over 1 || return 1
    allow_log 'majority|session|reads are stale|before it has caught up'
    touch "/run/netns/$(netns_name r4)"
    mount --bind "/run/netns/$(netns_name 4)" "/run/netns/$(netns_name r4)"
    as_host r4 nsenter --net="/run/netns/$(netns_name 4)" \
        "$QUORUMFS" join "$QFS_ROOT/dr4" "$(reader_line)" >/dev/null && readers_start r4
}
teardown_file() { netns_readers_end; }
setup() { enter_cluster_test; }
teardown() {
    plug 3
    plug 4
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    leave_cluster_test
}

# Its network comes back a moment after its processes.
wakes_without_stale_read() {
    local reading
    write_on 1 "$T" old
    wait_until 30 file_is "$1" "$T" old
    member_pause "$1"
    unplug "${1#r}"
    wait_until 30 write_on 1 "$T" new
    nap 8 # the pause that is tested
    member_resume "$1"
    nap 0.3
    cat "$QFS_ROOT/m$1/$T" >"$QFS_ROOT/$T.read" 3>&- &
    reading=$!
    nap 0.2
    plug "${1#r}"
    wait "$reading"
    same "the first read" "$(<"$QFS_ROOT/$T.read")" new
}

@test "a pause is no outage for a member" { wakes_without_stale_read 3; }
@test "a pause is no outage for a reader" { wakes_without_stale_read r4; }

@test "a pause does not end an outage that has begun before" {
    unplug 3
    unplug 4
    becomes "reads of the member" stale said_by 3 reads
    becomes "reads of the reader" stale said_by r4 reads
    member_pause 3
    member_pause r4
    nap 3 # the pause that is tested
    member_resume 3
    member_resume r4
    nap 0.5
    same reads "$(said_by 3 reads) $(said_by r4 reads)" 'stale stale'
}
