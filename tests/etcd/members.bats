#!/usr/bin/env bats
# The API servers of three members: the list of members, the leader, and a member without a majority.
# shellcheck disable=SC2034 # the harness reads these variables

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { QUORUMFS_READS=linearizable api_cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

client_urls() { ctl member list | awk -F', ' '{ printf "%s=%s ", $1, $5 }'; }

@test "after etcdctl lock, a flock of that name excludes the other machines again" {
    local id
    mkdir -p "$M1/$T"
    touch "$M1/$T/lock"
    ctl lock "/$T/lock" -- test -d "$M2/$T/lock"
    for id in 1 2 3; do wait_until 30 test -f "$QFS_ROOT/m$id/$T/lock"; done
    run within 30 flock "$M1/$T/lock" flock -nE 9 "$M2/$T/lock" true
    same 'the second flock' "$status" 9
}

@test "rollback brings back a key that a client has deleted" {
    ctl put "/$T/configmaps/colors" blue
    ctl del "/$T/configmaps/colors"
    within 30 "$QUORUMFS" rollback "$M2/$T/configmaps/colors"
    same value "$(ctl get "/$T/configmaps/colors" --print-value-only)" blue
}

@test "each member lists the URLs of all" {
    for ETCD in "$E1" "$E2" "$E3"; do
        becomes "the URLs" "1=http://$E1 2=http://$E2 3=http://$E3 " client_urls
    done
    same "healthy members" "$(ctl endpoint status --cluster | grep -c 3.6.0)" 3
}

moves_to() { [[ $(post maintenance/transfer-leadership "{\"targetID\":$1}") == '{"header"'* ]]; }

@test "the leader is moved by root, to a member that exists" {
    local next changes=etcd_server_leader_changes_seen_total before
    before=$(series $changes)
    next=$(others "$(leader)" | head -1)
    has "$(as_user 1234 post maintenance/transfer-leadership "{\"targetID\":$next}")" '"code":7'
    has "$(post maintenance/transfer-leadership '{"targetID":"9"}')" 'bad leader transferee'
    wait_until 30 moves_to "$next"
    becomes "the leader" "$next" leader
    has_counted() { (($(series $changes) > before)); }
    wait_until 30 has_counted
}

@test "only a member that votes passes /readyz/voter" {
    local n
    n=$(others "$(leader)" | head -1)
    local -n url=E$n
    allow_log '2 voters tolerate no more failures'
    # A new leader refuses that until both others have answered it.
    wait_until 30 within 60 "$QUORUMFS" control --mount "$M1" "members/$n/role" standby
    ETCD=$url becomes "the probe" "this machine does not vote" get /readyz/voter
    ETCD=$url becomes "the plain probe" ok get /readyz
    within 60 "$QUORUMFS" control --mount "$M1" "members/$n/role" voter
    ETCD=$url becomes "the probe" ok get /readyz/voter
}

@test "calls that wait have deadlines and a limit, and are ended when their member stops" {
    member_pause 2
    member_pause 3
    rude waiting "$(on 1 daemon_pid)"
    member_resume 2
    member_resume 3
    on 1 daemon_gone 0
}

# The case has to end that member, since the requests of the next one need a longer timeout.
only_first_restarts() {
    all_killed
    on 1 daemon_launch --timeout 100ms
    on 1 member_ready
    wait_until 30 get /livez
}

# bats test_tags=slow
@test "a member without a majority lives, is not healthy, and has no leader for who asks" {
    only_first_restarts
    has "$(get /health -w ' %{http_code}')" '"reason":"RAFT NO LEADER"} 503'
    for page in livez livez/serializable_read readyz/serializable_read readyz/data_corruption \
        'readyz?verbose&exclude=linearizable_read' 'health?serializable=true'; do
        same "$page" "$(get "/$page" -o /dev/null -w '%{http_code}')" 200
    done
    for page in readyz readyz/linearizable_read 'health?serializable=true0'; do
        same "$page" "$(get "/$page" -o /dev/null -w '%{http_code}')" 503
    done
    same "a leader" "$(series etcd_server_has_leader)" 0
    rude leaderless
    member_kill 1
}

# bats test_tags=slow
@test "a member that has restarted still names the URL of one that is down" {
    becomes "the URLs" "1=http://$E1 2=http://$E2 3=http://$E3 " client_urls
    wait_until 30 grep -q "^3 " "$QFS_ROOT/d1/urls"
    only_first_restarts
    has "$(post cluster/member/list '')" "\"clientURLs\":[\"http://$E3\"]"
    member_kill 1
}

# bats test_tags=slow
@test "a watch with hasleader ends when the majority is lost" {
    wait_until 30 ctl get key
    rude orphaned "$(on 2 daemon_pid)" "$(on 3 daemon_pid)"
    on 2 daemon_gone 137
    on 3 daemon_gone 137
    umount -l "$M2" "$M3"
}
