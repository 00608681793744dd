#!/usr/bin/env bats
# Health tells the truth: of both directions of each connection, and of every member on every one.
load ../lib/harness
load ../lib/netns
load ../lib/cluster
setup_file() { netns_file 3 && cluster_file 3; }
teardown_file() { netns_cluster_end; }
setup() { enter_cluster_test && all_healthy; }
teardown() { leave_cluster_test; }

health_has() { grep -q "$2" "$QFS_ROOT/m$1/.quorum/health"; }
status_on() { within 20 "$QUORUMFS" status "$QFS_ROOT/m$1"; }
metric() { sed -n "s/^quorumfs_$2 //p" "$QFS_ROOT/m$1/.quorum/metrics"; }

all_healthy() {
    local id
    for id in 1 2 3; do wait_until 30 health_has "$id" '^ok$' || return 1; done
}

# calls add|del FROM TO: the machine FROM cannot connect to port 7400 of TO. Answers to calls in the
# other direction pass, as with a firewall.
calls() {
    ip -n "$(netns_name "$2")" rule "$1" to "10.77.0.$3" ipproto tcp dport 7400 prohibit
}

@test "status says how many voters may fail, and that there is TLS" {
    first_line() { status_on 1 | sed -n '1s/.*: \(.*\), revision [0-9]*/\1/p'; }
    becomes "the first line" 'healthy, 1 more voter may fail, TLS' first_line
    becomes "the metric" 1 metric 1 healthy
    becomes "the metric" 1 metric 1 may_fail
}

@test "a port that is closed to one member is told on all three" {
    member_kill 3
    calls add 1 3
    on 3 daemon_launch --timeout 100ms # it need not reach the leader
    on 3 member_ready
    wait_until 30 health_has 1 'member 3 is unreachable.*reaches this member: is its port open?'
    wait_until 30 health_has 2 '^member 1: it does not reach member 3 at "10.77.0.3:7400"$'
    wait_until 30 health_has 3 'member 1 is unreachable.*is the port open here?'
    fails_with 'NOT HEALTHY' status_on 2
    same "the metric" "$(metric 2 healthy)" 0
    becomes "may fail" 0 said_by 1 may_fail
    member_kill 3
    calls del 1 3
    members_start 3
}

# bats test_tags=slow
@test "right after a start a voter that is dead is not taken for healthy" {
    member_kill 3
    member_kill 2
    members_start 2
    health_has 2 'member 3 is unreachable'
    fails_with 'NOT HEALTHY' status_on 2
    members_start 3
}

# bats test_tags=slow
@test "the warning of one member is in the health of the others" {
    mv "$QFS_ROOT/d3" "$QFS_ROOT/moved"
    wait_until 30 health_has 1 '^member 3: the data directory was moved'
    mv "$QFS_ROOT/moved" "$QFS_ROOT/d3"
}

# bats test_tags=slow
@test "what the probe of a pod with a mount asks is answered on each member of a majority" {
    local probe=("$QUORUMFS" control revision --mount "$QFS_ROOT/m1")
    grep -qx ' *ask control revision' "$BATS_TEST_DIRNAME/../../examples/container/member.sh"
    member_kill 3
    wait_until 30 health_has 1 'member 3 is unreachable'
    wait_until 30 "${probe[@]}"
    member_kill 2
    wait_until 30 health_has 1 'no leader'
    # A read lease may last for a fraction of a second after the leader is known to be gone.
    wait_until 5 fails_with 'timed out' "${probe[@]}"
    members_start 2 3
}
