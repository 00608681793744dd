#!/usr/bin/env bats
# Machines behind thin links. Three members have a network namespace each.
# shellcheck disable=SC2016,SC2046,SC2153,SC2154
# bats file_tags=long
bats_require_minimum_version 1.5.0
load ../lib/harness
load ../lib/cluster
load ../lib/netns

setup_file() { netns_file 3 && cluster_file 3 --max-value 16M; }
teardown_file() { netns_cluster_end; }
setup() { enter_cluster_test; }
teardown() {
    local id
    for id in {1..3}; do throttle "$id"; done
    leave_cluster_test
}

has_size() { [ "$(within 30 stat -c %s "$1")" = "$2" ]; }

@test "a put that travels for longer than an election timeout costs the leader nothing" {
    local id lead term
    allow_log 'commit of .* failed: timed out'
    lead=$(leader)
    term=$(said_by "$lead" term)
    for id in $(others "$lead"); do throttle "$id" 16mbit; done
    within 60 dd if=/dev/urandom of="$QFS_ROOT/m$lead/$T" bs=8M count=1 iflag=fullblock conv=fsync status=none || true
    for id in $(members); do wait_until 60 has_size "$QFS_ROOT/m$id/$T" $((8 << 20)); done
    same term "$(said_by "$(leader)" term)" "$term"
    rm "$M1/$T"
}
