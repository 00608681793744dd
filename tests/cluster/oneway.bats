#!/usr/bin/env bats
# Member 3 hears the leader well, but what it sends is slow, or does not arrive.
# shellcheck disable=SC2153
load ../lib/harness
load ../lib/cluster
load ../lib/netns

setup_file() {
    netns_file 3 && cluster_file 3 && allow_coming_and_going || return 1
    allow_log 'reads are stale|timed out|session|has not been heard|behind|peer: '
}
teardown_file() { netns_cluster_end; }
setup() { enter_cluster_test && hand_over 1; }
teardown() {
    on_third iptables -F
    on_third tc qdisc del dev eth0 root 2>/dev/null || true
    leave_cluster_test
}

on_third() { on 3 in_its_network "$@"; }
slow_uplink() { on_third tc qdisc add dev eth0 root tbf rate "$1" burst 32k latency 100ms; }
bytes_sent() { on_third tc -s qdisc show dev eth0 | awk '$1 == "Sent" {print $2}'; }
put_bytes() { within 60 dd if=/dev/urandom of="$M3/$1" bs="$2" count=1 iflag=fullblock status=none; }
stale_metric() { sed -n 's/^quorumfs_reads_stale //p' "$M3/.quorum/metrics"; }

# bats test_tags=timed
@test "a slow uplink is not taken for a cut" {
    slow_uplink 2mbit
    put_bytes "$T" 400000
    (($(bytes_sent) < 600000)) || fail "$(bytes_sent) bytes were sent"
}

# bats test_tags=timed
@test "nor is a write sent again while it is still on its way" {
    member_end 3
    QUORUMFS_CLOSE_TIMEOUT=2m members_start 3
    wait_all_serve
    slow_uplink 600kbit
    put_bytes "$T" 300000
    wait_until 60 cat "$M3/.quorum/revision"
    (($(bytes_sent) < 450000)) || fail "$(bytes_sent) bytes were sent"
}

# bats test_tags=timed
@test "a write gets through an uplink of 400 kbit/s" {
    member_end 3
    QUORUMFS_CLOSE_TIMEOUT=2m members_start 3
    wait_all_serve
    slow_uplink 400kbit
    put_bytes "$T" 180000
    same size "$(stat -c %s "$M1/$T")" 180000
}

silence_third_with_stale_reads() {
    member_end 3
    QUORUMFS_OFFLINE_READS=stale QUORUMFS_TIMEOUT=1s QUORUMFS_READS=linearizable members_start 3
    "$QUORUMFS" config set session-ttl 4s --mount "$M1"
    write_on 1 "$T" old
    wait_until 60 grep -qx old "$M3/$T"
    on_third iptables -A OUTPUT -p tcp --dport 7400 -j REJECT --reject-with tcp-reset
}

# bats test_tags=slow
@test "stale reads work on a member that hears the leader, but cannot reach it" {
    silence_third_with_stale_reads
    holds "$M3/$T" 'old\n'
    same leader "$(said_by 3 leader)" 1
    same metric "$(stale_metric)" 1
    on_third iptables -F
    becomes metric 0 stale_metric
}

# bats test_tags=slow
@test "they begin there also if each program gives up before its wait is over" {
    silence_third_with_stale_reads
    wait_until 60 timeout -s KILL 0.6 grep -qx old "$M3/$T"
    same metric "$(stale_metric)" 1
    on_third iptables -F
    becomes metric 0 stale_metric
}
