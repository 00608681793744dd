#!/usr/bin/env bats
# Links with a tunnel, with little bandwidth, or with delay and loss. Three members and the reader
# r4 have a network namespace each. Member 1 leads, and the fifth machine has only a token.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers
load ../lib/linger

# The machines behind slow links. A reader may be fed by an old member, where renewals wait behind entries.
FAR=(3 r4)
[ -z "${QFS_OLD_MEMBERS:-}" ] || FAR=(3)

setup_file() {
    netns_file 5 && use_cubic && cluster_file 3 --max-value 16M && allow_readers || return 1
    allow_log 'behind|has not been heard'
    netns_reader 4 && readers_start r4
}

teardown_file() { netns_readers_end; }

setup() {
    enter_cluster_test
    hand_over 1
    wait_all_follow
    S=$QFS_ROOT/s.$T holders=()
    mkdir "$S" "$M1/$T"
    TERM_BEFORE=$(said_by 1 term)
}

teardown() {
    local id
    [ ${#holders[@]} = 0 ] || kill "${holders[@]}" 2>/dev/null || true
    tunnel
    unfilter 3
    for id in 1 2 3 4; do throttle "$id" && move_back "$id"; done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    for id in 2 3 r4; do wait_until 120 caught_up "$id"; done
    leave_cluster_test
}

there_was_no_election() { same term "$(said_by 1 term)" "$TERM_BEFORE"; }
has_copy() { within 60 cmp "$1" "$QFS_ROOT/m$2/$T/$3"; } # has_copy FILE MACHINE NAME
copy_to() { within 60 dd if="$1" of="$QFS_ROOT/m$2/$T/$3" bs=16M conv=fsync status=none; }

@test "members and readers write and read through tunnels that drop large packets" {
    local size from to
    tunnel 1 4
    for size in 6000 300000; do
        for from in 1 2 r4; do
            head -c $size /dev/urandom >"$S/value"
            copy_to "$S/value" $from "$from.$size"
            for to in 1 2 3 r4; do has_copy "$S/value" $to "$from.$size"; done
        done
    done
    there_was_no_election
}

@test "a token publishes and gets through such a tunnel, and a reader joins" {
    tunnel 5
    mkdir "$S/in"
    head -c 300000 /dev/urandom >"$S/in/value"
    "$QUORUMFS" token create "$T" --mount "$M1" --publish "/$T" -o "$S/token"
    in_netns 5 timeout 60 "$QUORUMFS" publish --token "$S/token" "$S/in" "/$T"
    in_netns 5 timeout 60 "$QUORUMFS" get --token "$S/token" "/$T/value" | cmp - "$S/in/value"
    netns_reader 5
}

# ---- After a cut ----

syns_of() { in_netns "$1" awk '$1 == "Tcp:" && $6 ~ /^[0-9]/ {print $6}' /proc/self/net/snmp; }
has_sent_syns() { (($(syns_of "$1") >= $2)); }
is_disconnected() { [ -z "$(in_netns "$1" ss -Htn state established dport 7400)" ]; }
drop_all_to() { filter "$1" 'iif eth0 drop'; }

# One attempt takes three seconds, so without new SYNs it would take a minute.
@test "a member that has lost its connections dials several times a second" {
    allow_log 'majority'
    nap 1.1 # the connections have worked for a second
    drop_all_to 3
    wait_until 30 is_disconnected 3
    PATIENCE=20 STRETCH=1 wait_until 20 has_sent_syns 3 $(($(syns_of 3) + 40))
}

# bats test_tags=timed
@test "so it reads again within half a second after most cuts" {
    local tenths healed_us quick=0
    allow_log 'majority'
    for tenths in 40 43 46 49 52 55 58; do
        nap 1.1
        drop_all_to 3
        nap "${tenths:0:1}.${tenths:1}"
        unfilter 3
        healed_us=${EPOCHREALTIME/./}
        until caught_up 3 2>/dev/null; do nap 0.02; done
        echo "# read after $(((${EPOCHREALTIME/./} - healed_us) / 1000)) ms" >&3
        quick=$((quick + (${EPOCHREALTIME/./} - healed_us < 500000)))
    done
    ((quick >= 5))
}

# bats test_tags=timed
@test "and it is not kept out if its way is much longer after the cut" {
    local healed
    allow_log 'majority'
    nap 1.1
    drop_all_to 3
    wait_until 30 is_disconnected 3
    move_away 3 700 0
    unfilter 3
    healed=$SECONDS
    wait_until 30 caught_up 3
    ((SECONDS - healed <= 8))
}

# ---- Beside somebody else's large write ----

# publish_megabytes N: on member 1, in files of 5 MB.
publish_megabytes() {
    local i
    mkdir -p "$S/large"
    for ((i = 0; i < $1; i += 5)); do head -c 5000000 /dev/urandom >"$S/large/$i"; done
    within 120 "$QUORUMFS" publish "$S/large" "$M1/$T/large"
}

lease_of() { echo "$QFS_ROOT/m$1/.quorum/leases/$T.$1${2:-}"; } # lease_of MACHINE [SUFFIX]

# A machine that is away has a line with only its id and name.
is_not_away() { within 30 cat "$M1/.quorum/followers" >"$S/followers" && ! grep -qP "^$1\t[^\t]*\$" "$S/followers"; }

grant() { # grant MACHINE SUFFIX TTL
    mkdir "$(lease_of "$1" "$2")" && echo "$3" >"$(lease_of "$1" "$2")/ttl"
}

# The entries need more than a minute, so no answer that waits behind it is in time.
@test "a renewal is answered while a large entry is still on its way" {
    local id
    for id in "${FAR[@]}"; do grant "$id" '' 1h; done
    throttle 3 1mbit
    throttle 4 1mbit
    publish_megabytes 10
    for id in "${FAR[@]}"; do
        within 30 touch "$(lease_of "$id")"
        (($(within 30 cat "$(lease_of "$id")/remaining") > 3500))
        (($(said_by "$id" revision) < $(said_by 1 revision)))
    done
}

# bats test_tags=timed
@test "machines that are behind do not count as away" {
    local id
    throttle 3 3mbit
    throttle 4 3mbit
    publish_megabytes 20
    for id in "${FAR[@]}"; do wait_until 30 is_not_away "$(said_by "$id" member)"; done
    (($(said_by 3 revision) < $(said_by 1 revision)))
}

# Each machine has a job under `quorumfs lock`, a lease that the daemon renews, and one that a
# script renews.
start_holders() {
    local id
    for id; do
        grant "$id" .alive 10
        grant "$id" .touch 10
        "$QUORUMFS" lock "$T.$id" --mount "$QFS_ROOT/m$id" -- \
            sh -c ': >"$0" && exec tail -f /dev/null' "$S/locked.$id" 9>"$(lease_of "$id" .alive)/alive" 3>&- &
        holders+=($!)
        while touch -c "$(lease_of "$id" .touch)"; do nap 2; done 3>&- &
        holders+=($!)
        wait_until 30 test -e "$S/locked.$id"
    done
}

all_is_still_held() {
    local id pid
    for id; do wait_until 240 has_copy "$S/large/0" "$id" large/0; done
    for pid in "${holders[@]}"; do process_runs "$pid"; done
    for id; do
        test -d "$M1/.quorum/leases/$T.$id.alive"
        test -d "$M1/.quorum/leases/$T.$id.touch"
        same "doubts of $id" "$(grep -c 'its locks may be lost' "$QFS_ROOT/m$id.log")" 0
    done
    there_was_no_election
}

# bats test_tags=timed
@test "5 MB cost a member and a reader no lock or lease, at 80 ms and 1 percent of loss" {
    move_away 3 80 1
    move_away 4 80 1
    start_holders "${FAR[@]}"
    publish_megabytes 5
    all_is_still_held "${FAR[@]}"
}

# bats test_tags=timed
@test "nor do 20 MB at 10 Mbit/s" {
    throttle 3 10mbit
    throttle 4 10mbit
    start_holders "${FAR[@]}"
    publish_megabytes 20
    all_is_still_held "${FAR[@]}"
}

# bats test_tags=timed
@test "the leader keeps its own when all followers are behind such links" {
    allow_log 'commit of .* failed: timed out'
    throttle 2 2mbit
    throttle 3 2mbit
    start_holders 1 3
    mkdir "$S/large" "$M1/$T/large"
    head -c 5000000 /dev/urandom >"$S/large/0"
    copy_to "$S/large/0" 1 large/0 || true # it takes longer than `timeout`
    all_is_still_held 1 3
}

# ---- A slow way behind a reader's first connection ----

bytes_to() { tc -n "$(netns_name sw)" -s qdisc show dev "port$1" | awk '$1 == "Sent" {print $2}'; }
has_got() { (($(bytes_to "$1") > $2)); }
feeder() { said_by r4 parent; }
store_on() { within 60 cp "$S/value" "$QFS_ROOT/m$1/$T/$1"; } # its close waits for close-timeout

# Sets LEAD, and FEEDER to another member, which feeds the reader.
feed_by_follower() {
    on r4 restart HUP --close-timeout 2m
    wait_until 60 caught_up r4
    if [ "$(feeder)" = 1 ]; then
        hand_over 2
        wait_all_follow
    fi
    LEAD=$(leader) FEEDER=$(feeder)
}

# bats test_tags=timed
@test "a reader sends a large write once, and keeps its member, if the way from there is slow" {
    feed_by_follower
    head -c 1000000 /dev/urandom >"$S/value"
    throttle "$LEAD" 1mbit
    store_on r4
    write_on "$FEEDER" "$T/next" x
    echo "# $(bytes_to "$LEAD") bytes went to the leader" >&3
    (($(bytes_to "$LEAD") < 1500000))
    same member "$(feeder)" "$FEEDER"
    has_copy "$S/value" "$LEAD" r4
}

# The reader would wait for 30 s if its member did not tell it.
# bats test_tags=timed
@test "it soon repeats a large write for which its member had no room" {
    local writers=() began
    feed_by_follower
    on "$FEEDER" restart HUP --close-timeout 2m
    wait_until 60 caught_up r4
    head -c 3000000 /dev/urandom >"$S/value"
    throttle "$LEAD" 1mbit
    store_on "$(feeder)" 3>&- &
    writers+=($!)
    wait_until 30 has_got "$LEAD" 100000
    store_on r4 3>&- &
    writers+=($!)
    wait_until 30 has_got "$LEAD" 300000
    throttle "$LEAD"
    began=$SECONDS
    wait "${writers[0]}"
    wait "${writers[1]}"
    ((SECONDS - began < 15))
}
