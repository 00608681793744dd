#!/usr/bin/env bats
# Machines behind thin links. Three members and a reader have a network namespace each.
# shellcheck disable=SC2016,SC2046,SC2153,SC2154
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
        "$QUORUMFS" join "$QFS_ROOT/dr4" "$(reader_line)" >/dev/null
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

write_much() {
    local i
    for i in {1..60}; do write_on "$1" "$T" "$(head -c 6000 /dev/urandom | base64) $i"; done
}

# A broken link loses the piece that is under way, which takes up to two seconds at 1mbit. A copy that
# began anew would lose 600,000 bytes or more.
PIECE=262144

# was_sent_once N DIR [LOST]: the link to N has carried at most 1.2 times the database in DIR, and
# LOST bytes more.
was_sent_once() {
    local size
    size=$(stat -c %s "$2"/state-*.db | sort -n | tail -1)
    echo "# $(bytes_to "$1") bytes were sent for a copy of $size" >&3
    (($(bytes_to "$1") <= size * 12 / 10 + ${3:-0}))
}

# break_link N SECONDS: for so long no packet passes.
break_link() {
    unplug "$1"
    wait_until 30 is_past $((EPOCHSECONDS + $2))
    plug "$1"
}
is_past() { ((EPOCHSECONDS > $1)); }

# Makes the reader need a copy, and starts it behind a thin link.
fetch_slowly() { # fetch_slowly [RATE]
    needs_failpoints
    write_much 1
    throttle 4 "${1:-450kbit}"
    on r4 daemon_launch
}

# bats test_tags=timed
@test "a reader behind 100 kbit/s gets its copy once" {
    fetch_slowly 100kbit
    wait_until 60 has_copies 1
    was_sent_once 4 "$QFS_ROOT/dr4"
}

# bats test_tags=timed
@test "a reader's copy goes on where it broke off" {
    local before
    before=$(copies)
    fetch_slowly 1mbit
    wait_until 30 has_got 4 600000
    break_link 4 8
    wait_until 60 has_copies $((before + 1))
    was_sent_once 4 "$QFS_ROOT/dr4" "$PIECE"
}

# bats test_tags=timed
@test "a join goes on where it broke off" {
    local join
    throttle 4 1mbit
    QUORUMFS_TEST_SILENCE_MS=4000 as_host rnew nsenter --net="/run/netns/$(netns_name 4)" \
        "$QUORUMFS" join "$QFS_ROOT/drnew" "$(reader_line)" >/dev/null &
    join=$!
    wait_until 30 has_got 4 600000
    break_link 4 5
    wait "$join"
    was_sent_once 4 "$QFS_ROOT/drnew" "$PIECE"
}

# bats test_tags=timed
@test "a member's copy goes on where it broke off" {
    local lead id
    needs_failpoints
    allow_log 'has not been heard|behind'
    lead=$(leader)
    id=$(others "$lead" | head -1)
    member_end "$id"
    write_much "$lead"
    echo wipe >"$QFS_ROOT/m$lead/.quorum/compact" # else the leader keeps its log for that member
    head -c 1500000 /dev/urandom | dd of="$QFS_ROOT/m$lead/$T" bs=2M iflag=fullblock conv=fsync status=none
    echo wipe >"$QFS_ROOT/m$lead/.quorum/compact"
    wait_until 30 eval '! grep -q wip "$QFS_ROOT/m$lead/.quorum/health"'
    throttle "$id" 1mbit
    on "$id" daemon_launch
    wait_until 30 has_got "$id" 800000
    break_link "$id" 32
    wait_until 60 grep -q 'is installed' "$QFS_ROOT/m$id.log"
    was_sent_once "$id" "$QFS_ROOT/d$id" "$PIECE"
    rm "$QFS_ROOT/m$lead/$T"
}

# bats test_tags=long
@test "a reader whose donor dies fetches from another member, and does not blame that one" {
    local before donor
    before=$(copies)
    fetch_slowly
    wait_until 30 has_got 4 100000
    donor=$(sed -n 's/.*fetching the database of member \([0-9]\).*/\1/p' "$QFS_ROOT/mr4.log" | tail -1)
    member_kill "$donor"
    throttle 4
    wait_until 20 has_copies $((before + 1))
    ! grep 'its copy of the database has not arrived' "$QFS_ROOT/mr4.log" || fail "it has left a sound member"
}

# bats test_tags=long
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

fetches_despite() { # fetches_despite FAILPOINT of the leader
    local lead id donor
    needs_failpoints
    allow_log 'has not been heard|behind|could not be made|fetching the database from member . failed'
    lead=$(leader)
    read -r id donor < <(others "$lead" | xargs)
    member_end "$lead"
    QUORUMFS_FAILPOINTS="$1=while:$QFS_ROOT/$1" members_start "$lead"
    wait_all_follow
    hand_over "$lead"
    member_end "$id"
    write_much "$lead"
    echo wipe >"$QFS_ROOT/m$lead/.quorum/compact" # else the leader keeps its log for that member
    write_on "$lead" "$T" last
    wait_until 30 eval '! grep -q wip "$QFS_ROOT/m$lead/.quorum/health"'
    touch "$QFS_ROOT/$1"
    on "$id" daemon_launch
    wait_until 15 grep -q "the database of member $donor is installed" "$QFS_ROOT/m$id.log"
    grep "fetching the database from member $lead failed" "$QFS_ROOT/m$id.log"
    rm "$QFS_ROOT/$1"
    wait_until 30 file_is "$id" "$T" last
    wait_all_follow
}

# bats test_tags=long
@test "a member gets its copy from another one if the leader cannot make one" {
    fetches_despite replica.copy.make
}

# bats test_tags=long
@test "and if the leader cannot read the copy that it has made" {
    fetches_despite replica.copy.piece
}

# bats test_tags=timed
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
