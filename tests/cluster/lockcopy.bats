#!/usr/bin/env bats
# A machine misses the answer to its request for a lock, loses its session, and comes back by a copy
# of the database. The copy hides the loss, and the cluster still has the old answer.
# shellcheck disable=SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/actor
load ../lib/netns

setup_file() {
    export QUORUMFS_INSECURE=yes QUORUMFS_TEST_MARKER_BYTES=60000
    netns_file 3 && cluster_file 3 --session-ttl 3s --election-timeout 2s || return 1
    export QUORUMFS_TIMEOUT=120s
    member_stop 2 && members_start 2 && wait_all_serve && hand_over 1 && wait_all_follow
}
teardown_file() { netns_cluster_end; }
setup() {
    needs_failpoints
    enter_cluster_test
}
teardown() {
    actors_end
    plug 2
    leave_cluster_test
}

rows_of_2() { [ "$(cut -f3,6 "$M1/.quorum/holders" | grep -c $'\t2$')" = "$1" ]; }
installs() { grep -c 'is installed' "$M2.log" || true; }
is_unreachable() { [ "$(cat "$M1/.quorum/members/2/state")" = unreachable ]; }

# B asks on member 2, which hears nothing from then on. It is away until its session has lapsed.
ask_and_miss() {
    local i
    hand_over 1
    wait_until 30 accepts_names 2
    actor_start B
    B open 3 "$M2/$T" +
    ip -n "$(netns_name 1)" route add blackhole 10.77.0.2
    actor_begin B flockw 3 x
    wait_until 30 rows_of_2 1
    unplug 2
    ip -n "$(netns_name 1)" route del blackhole 10.77.0.2
    wait_until 30 rows_of_2 0
    wait_until 60 is_unreachable
    for i in 1 2 3 4 5; do head -c 200000 /dev/urandom | base64 >"$M1/large"; done # more than a leader keeps
    for i in {1..60}; do write_on 1 "f$i" "$(head -c 2000 /dev/zero | tr '\0' x)$i"; done
}

comes_back_and_waits() {
    local before
    before=$(installs)
    plug 2
    becomes installs $((before + 1)) installs
    wait_until 60 rows_of_2 1
    actor_waits B
    A flock 3 u
    actor_end B
    A fails EAGAIN flock 3 x
}

@test "a grant that a lapse has taken back is not believed" {
    write_on 1 "$T" x
    actor_start A
    A open 3 "$M1/$T" +
    ask_and_miss
    A flock 3 x
    comes_back_and_waits
}

@test "nor is a place in the queue" {
    write_on 1 "$T" x
    actor_start A
    A open 3 "$M1/$T" +
    A flock 3 x
    ask_and_miss
    comes_back_and_waits
}
