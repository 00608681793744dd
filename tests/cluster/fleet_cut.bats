#!/usr/bin/env bats
# Readers whose cable is pulled. Three members and three readers have a network namespace each. They
# listen on all interfaces, and feed one reader each.
# shellcheck disable=SC2016,SC2046,SC2153,SC2154
# bats file_tags=timed
bats_require_minimum_version 1.5.0
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers

setup_file() {
    local id line
    export QUORUMFS_FEEDS=1 QUORUMFS_OFFLINE_READS=fail
    netns_file 6 && cluster_file 3 && allow_readers && line=$(reader_line --uses 3) || return 1
    allow_log 'was not kept alive|is lost'
    for id in 4 5 6; do
        touch "/run/netns/$(netns_name "r$id")"
        mount --bind "/run/netns/$(netns_name "$id")" "/run/netns/$(netns_name "r$id")"
        as_host "r$id" nsenter --net="/run/netns/$(netns_name "$id")" \
            "$QUORUMFS" join "$QFS_ROOT/dr$id" "$line" >/dev/null && readers_start "r$id" || return 1
    done
}
teardown_file() { netns_readers_end; }
setup() { enter_cluster_test; }
teardown() {
    local id
    exec 9>&-
    for id in {1..6}; do plug "$id"; done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    leave_cluster_test
}

@test "the child of a reader that vanishes finds another parent, and that reader serves nothing old" {
    local parent
    same "depth of the third reader" "$(said_by r6 depth)" 2
    parent=$(said_by r6 parent) # the readers have the ids 4 to 6
    write_on 1 "$T" old
    wait_until 30 file_is "r$parent" "$T" old
    unplug "$parent"
    write_on 1 "$T" new
    wait_until 30 file_is r6 "$T" new
    wait_until 30 says "r$parent" 'this reader cannot reach'
    fails_with 'timed out' cat "$QFS_ROOT/mr$parent/$T"
    plug "$parent"
    wait_until 60 file_is "r$parent" "$T" new
}

# reads_until FILE MACHINE: prints each read that fails.
reads_until() {
    until [ -e "$1" ]; do
        test -e "$QFS_ROOT/m$2/$T" || echo "a read on $2 has failed"
        nap 0.05
    done
}

@test "a cut of three seconds fails no read on the leader, a follower or a reader" {
    local n end=$QFS_ROOT/$T.end
    write_on 1 "$T" old
    for n in "$(wait_leader)" 1 2 3 r4 r5 r6; do
        wait_until 30 file_is "$n" "$T" old
        reads_until "$end" "$n" >>"$QFS_ROOT/$T.failed" 3>&- &
        unplug "${n#r}"
        nap 3 # the cut that is tested
        plug "${n#r}"
        wait_until 30 caught_up "$n"
        touch "$end"
        wait $!
        rm "$end"
        wait_all_follow
    done
    same failures "$(<"$QFS_ROOT/$T.failed")" ''
}

@test "a reader that is cut off has lost its lock before another machine gets it" {
    allow_log 'commit of .* failed|lock'
    wait_until 60 write_on r4 "$T" v
    exec 9>>"$QFS_ROOT/mr4/$T"
    within 30 flock 9
    unplug 4
    within 60 flock "$M1/$T" sh -c 'echo member >>"$0"' "$M1/$T"
    plug 4
    wait_until 60 file_is r4 "$T" $'v\nmember'
    run ! within 60 python3 -c 'import os; os.write(9, b"late\n"); os.fsync(9)'
    file_is 1 "$T" $'v\nmember'
}

@test "the readers of a member that is cut off go to the others" {
    local id name
    for id in $(others "$(leader)"); do [ "$(said_by "$id" readers_direct)" = 0 ] || break; done
    unplug "$id"
    write_on "$(leader $(others "$id"))" "$T" v
    for name in r4 r5 r6; do wait_until 60 file_is "$name" "$T" v; done
}
