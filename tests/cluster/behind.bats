#!/usr/bin/env bats
# Machines that are connected, and do not get the newest changes. A lone member feeds the reader r2,
# which feeds r3. Machine 4 has a token. Each has a network namespace.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/netns
load ../lib/readers

setup_file() {
    local id line timeout=2s
    export QUORUMFS_FEEDS=1
    netns_file 4 && cluster_file 1 && allow_readers && line=$(reader_line --uses 2) || return 1
    allow_log 'before it has caught up with the members|parts: '
    ! is_timed || timeout=5s
    for id in 2 3; do
        touch "/run/netns/$(netns_name "r$id")"
        mount --bind "/run/netns/$(netns_name "$id")" "/run/netns/$(netns_name "r$id")"
        as_host "r$id" nsenter --net="/run/netns/$(netns_name "$id")" \
            "$QUORUMFS" join "$QFS_ROOT/dr$id" "$line" >/dev/null || return 1
        QUORUMFS_READS=local QUORUMFS_TIMEOUT=$timeout readers_start "r$id" || return 1
    done
    # Otherwise r3 would move to the member as soon as its parent is slow.
    in_netns 3 ip route add prohibit 10.77.0.1
}
teardown_file() { netns_readers_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir "$S" "$M1/$T"
    wait_until 60 all_are_healthy
}
teardown() {
    [ -z "${job:-}" ] || { kill "$job" && wait "$job"; } || true
    throttle 2
    unfilter 2
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    leave_cluster_test
}

healthy_metric() { sed -n 's/^quorumfs_healthy //p' "$QFS_ROOT/m$1/.quorum/metrics"; }
is_healthy() { quorumfs status "$QFS_ROOT/m$1" >/dev/null && [ "$(healthy_metric "$1")" = 1 ]; }
all_are_healthy() { is_healthy r2 && is_healthy r3; }
is_behind() {
    fails_with 'this reader is behind' quorumfs status "$QFS_ROOT/m$1" &&
        [ "$(healthy_metric "$1")" = 0 ] && says "$1" 'reads may show an old state'
}
write_bytes() { dd if=/dev/urandom of="$M1/$T/$1" bs="$2" count=1 iflag=fullblock conv=fsync status=none; }

@test "a reader that one large change takes too long to reach is not healthy, nor is its child" {
    throttle 2 256kbit
    write_bytes large 900k
    write_bytes larger 1000k
    QFS_NAP=0.2 wait_until 25 is_behind r2
    QFS_NAP=0.2 wait_until 25 is_behind r3
    same "the child's parent" "$(said_by r3 parent)" "$(reader_id r2)"
    throttle 2
    wait_until 60 all_are_healthy
    wait_until 60 cmp "$M1/$T/larger" "$QFS_ROOT/mr3/$T/larger"
}

# Each beat then comes behind just those entries of which it tells.
@test "a reader whose small changes queue up in the network is not healthy" {
    throttle 2 128kbit
    for ((i = 0; i < 400; i++)); do write_bytes "f$((i % 10))" 8k && nap 0.1; done 3>&- &
    job=$!
    QFS_NAP=0.2 wait_until 40 is_behind r2
}

# bats test_tags=timed
@test "a reader that loses packets and keeps up is never behind" {
    local end=$((SECONDS + 20))
    filter 2 'numgen random mod 100 < 5 drop'
    while ((SECONDS < end)); do
        write_bytes f 4k
        same "alarms" "$(grep -h 'is behind' "$QFS_ROOT"/mr[23]/.quorum/health)" ''
        nap 0.1
    done
}

# report DIR: as by a follower of it whose machine applies nothing after the present revision.
report() {
    local rev
    rev=$(on 1 rev)
    printf 'web:/%s\truns\t%s\t%s\t%s\t%s\t0\t0\t\n' "$1" "$T/$1" "$rev" "$rev" "$rev" >"$M1/.quorum/followers"
}

# By its clock, a change is a minute old after one second.
rollout_later() {
    QFS_PROGRAM=$QUORUMFS FAKETIME=+59 within 60 "$BATS_TEST_DIRNAME/../fault/cluster/faketime.sh" rollout "$M1/$T"
}

@test "rollout fails for a follower that goes on reporting, and has not heard of an old change" {
    mkdir "$M1/$T"/{idle,changed}
    report idle
    report changed
    write_on 1 "$T/changed/conf" new
    [[ $(quorumfs rollout "$M1/$T") == *'1 runs it, 1 is taking it' ]]
    wait_until 30 fails_with 'it has not heard of a change for over a minute' rollout_later
    fails_with '1 runs it, 1 did not answer' rollout_later
    report changed
    [[ $(rollout_later) == *'2 run it' ]]
    xargs rm -f <"$QFS_ROOT/faketime-files"
}

# bats test_tags=timed
@test "rollout fails for good beside a follower that connects and cannot fetch" {
    local end
    write_on 1 "$T/conf" first
    quorumfs token create web --read "$T" -o "$S/token" --mount "$M1"
    nsenter --net="/run/netns/$(netns_name 4)" \
        "$QUORUMFS" follow "$T" "$S/live" --token-file "$S/token" >"$S/out" 2>&1 3>&- </dev/null &
    job=$!
    wait_until 60 grep -qx first "$S/live/conf"
    filter 4 'ct bytes > 30000 drop'
    write_bytes large 200k
    QFS_NAP=1 wait_until 100 fails_with 'breaks whenever it fetches' quorumfs rollout "$M1/$T"
    for ((end = SECONDS + 25; SECONDS < end; )); do
        fails_with '1 did not answer' quorumfs rollout "$M1/$T"
        nap 0.5
    done
    mkdir "$S/next" && cp "$M1/$T"/* "$S/next" && echo second >"$S/next/conf"
    # Between two connections it is like any silent follower, for which nobody waits.
    wait_until 60 fails_with 'web: no answer' quorumfs rollout "$M1/$T"
    wait_until 60 fails_with 'breaks whenever it fetches' quorumfs rollout "$M1/$T"
    fails_with 'was not taken in time' quorumfs publish "$S/next" "$M1/$T" --wait --timeout 3s
    unfilter 4
    QFS_NAP=0.5 wait_until 60 quorumfs rollout "$M1/$T"
    cmp "$M1/$T/large" "$S/live/large"
}
