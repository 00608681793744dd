#!/usr/bin/env bats
# Machines behind thin links. Three members and a reader have a network namespace each.
# shellcheck disable=SC2016,SC2046,SC2153,SC2154
# bats file_tags=long
bats_require_minimum_version 1.5.0
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers

setup_file() {
    export QUORUMFS_TEST_MARKER_BYTES=50000 # members forget their log soon
    netns_file 4 && cluster_file 3 --max-value 16M && allow_readers || return 1
    allow_log 'serving .* before it has caught up'
    touch "/run/netns/$(netns_name r4)"
    mount --bind "/run/netns/$(netns_name 4)" "/run/netns/$(netns_name r4)"
    as_host r4 nsenter --net="/run/netns/$(netns_name 4)" \
        "$QUORUMFS" init "$QFS_ROOT/dr4" --join "$(reader_line)" >/dev/null
}
teardown_file() { netns_cluster_end; }
setup() { enter_cluster_test; }
teardown() {
    local id
    for id in {1..4}; do throttle "$id"; done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    ! member_runs r4 2>/dev/null || member_kill r4
    leave_cluster_test
}

has_size() { [ "$(within 30 stat -c %s "$1")" = "$2" ]; }

bytes_to() { tc -n "$(netns_name sw)" -s qdisc show dev "port$1" | awk '$1 == "Sent" {print $2}'; }
has_got() { (($(bytes_to "$1") > $2)); }
copies() { echo "$(($(grep -sc "is installed" "$QFS_ROOT/mr4.log") + 0))"; }
has_copies() { (($(copies) == $1)); }

# Makes the reader need a copy, and starts it behind a link on which one piece takes over 4 s.
fetch_slowly() {
    local i
    needs_failpoints
    for i in {1..60}; do write_on 1 "$T" "$(head -c 6000 /dev/urandom | base64) $i"; done
    throttle 4 450kbit
    on r4 daemon_launch
}

@test "a reader behind a thin link gets its copy once" {
    local size
    fetch_slowly
    wait_until 60 has_copies 1
    size=$(stat -c %s "$QFS_ROOT"/dr4/state-*.db | sort -n | tail -1)
    (($(bytes_to 4) * 10 <= size * 12)) || fail "$(bytes_to 4) bytes were sent for a copy of $size"
}

@test "a reader whose donor dies fetches from another member, and does not blame that one" {
    local before donor
    before=$(copies)
    fetch_slowly
    wait_until 30 has_got 4 100000
    donor=$(sed -n 's/.*fetching the database of member \([0-9]\).*/\1/p' "$QFS_ROOT/mr4.log" | tail -1)
    member_kill "$donor"
    throttle 4
    wait_until 20 has_copies $((before + 1))
    ! grep 'its copy of the database has not come' "$QFS_ROOT/mr4.log" || fail "it has left a sound member"
}

@test "a reader gets its copy from the leader if no follower can make one" {
    local before id lead
    needs_failpoints
    allow_log 'a copy of the database could not be made|fetching the database from member . failed'
    before=$(copies)
    lead=$(leader)
    for id in $(others "$lead"); do
        member_kill "$id"
        QUORUMFS_FAILPOINTS="replica.copy.make=while:$QFS_ROOT/no-copies" members_start "$id"
        wait_all_follow
    done
    touch "$QFS_ROOT/no-copies"
    fetch_slowly
    throttle 4
    wait_until 30 has_copies $((before + 1))
    rm "$QFS_ROOT/no-copies"
    grep 'is installed' "$QFS_ROOT/mr4.log" | tail -1 | grep -q "member $(leader) "
}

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
