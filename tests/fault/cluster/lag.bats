#!/usr/bin/env bats
# Member 3 falls behind: by a slow link, or by a full disk. Member 1 leads.
# shellcheck disable=SC2016,SC2034,SC2154
load ../../lib/harness
load ../../lib/netns
load ../../lib/cluster
load ../../lib/disks
load ../../lib/resume
load sick

SICK_PROBES=1
setup() {
    netns_file 3 && sick_root && small_disk 3 && QUORUMFS_TIMEOUT=5s sick_cluster &&
        wait_until 30 all_are_healthy
}
teardown() {
    local rc=0
    actors_end
    sick_end || rc=1
    netns_file_end
    return $rc
}

write_large() { dd if=/dev/urandom of="$M1/large" bs=900k count=1 iflag=fullblock conv=fsync; }
write_large_files() { for _ in $(seq "$1"); do wait_until 30 write_large; done; }
bytes_received() { on 3 in_its_network awk '$1 == "eth0:" { print $2 }' /proc/net/dev; }

is_no_reserve_for() {
    health_names "$1" 3 'is behind: it lacks [1-9]' && [ "$(said_by "$1" may_fail)" = 0 ] &&
        [ "$(metric_of "$1" may_fail)" = 0 ] && [ "$(metric_of "$1" healthy)" = 0 ] &&
        fails_with 'no voter may fail' "$QUORUMFS" status "$QFS_ROOT/m$1" --wait --timeout 300ms
}

# bats test_tags=slow
@test "a voter that lacks a few large entries for longer than timeout is no reserve" {
    local n
    throttle 3 1mbit
    write_large_files 20
    for n in 1 2 3; do QFS_NAP=0.3 wait_until 30 is_no_reserve_for $n; done
    fails_with 503 probe 3 readyz/voter
    wait_until 30 probe 2 readyz/voter
    throttle 3
    recovers 3
    wait_until 30 probe 3 readyz/voter
}

# bats test_tags=slow
@test "a voter that starts far behind says so itself" {
    member_stop 3
    write_large_files 20
    throttle 3 1mbit
    QUORUMFS_TIMEOUT=5s machines_start 3
    QFS_NAP=0.3 wait_until 30 is_no_reserve_for 3
}

# A rate needs a span of time.
receives_little() {
    local before
    before=$(bytes_received)
    nap 2
    (($(bytes_received) - before < 2 * 100 * 1024))
}

is_paused() { fill_disk 3 0 && write_large && health_names 3 3 'takes no changes'; }

# bats test_tags=slow
@test "a member with a full disk is not flooded, knows its lag, and catches up" {
    wait_until 60 is_paused
    write_large_files 8
    wait_until 20 receives_little
    wait_until 30 grep -vx 0 "$M3/.quorum/members/3/lag"
    make_room 3
    recovers 3
    cmp "$M1/large" "$M3/large"
}

# bats test_tags=slow
@test "a waiter on a member with a full disk keeps the lock from nobody" {
    LOCKED=f
    echo 10s >"$M1/.quorum/config/session-ttl"
    starts_holding A open "$M1"
    starts_waiting B open "$M3"
    becomes waiters 1 n_rows waits "$M3"
    starts_waiting C open "$M2"
    becomes waiters 2 n_rows waits "$M3"
    wait_until 60 is_paused
    closes A
    gets_lock C
    make_room 3
    recovers 3
    actor_waits B
    closes C
    gets_lock B
}

# bats test_tags=timed
@test "an idle cluster and a burst raise no alarm" {
    local end=$((SECONDS + 15)) burst
    (nap 7 && write_large_files 30 && touch "$M2"/small{1..3000}) 3>&- &
    burst=$!
    while ((SECONDS < end)) || process_runs $burst; do
        all_are_healthy
        nap 0.1
    done
    wait $burst
}
