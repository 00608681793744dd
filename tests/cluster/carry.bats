#!/usr/bin/env bats
# `may_fail` counts only the voters that could carry the cluster, and a cluster is founded once.
load ../lib/harness
load ../lib/cluster
load ../lib/disks
setup_file() {
    export CLUSTER_SIZE=3
    root_file && allow_coming_and_going && allow_full_disks || return
    allow_log 'copy of the database|copy does not fit|fetching the database|is refused|not that of member'
    small_disk 1 700m && small_disk 2 700m && small_disk 3 700m && cluster_init && members_start &&
        wait_all_serve
}
teardown_file() { disks_cluster_end; }
setup() { enter_cluster_test && hand_over 1 && may_fail_becomes 1; }
teardown() {
    make_room 1 && make_room 3
    leave_cluster_test
}

may_fail_becomes() { becomes may_fail "$1" said_by 1 may_fail; }
health_has() { grep -q "$2" "$QFS_ROOT/m$1/.quorum/health"; }

@test "a voter without room does not count, and the tree is usable all the same" {
    fill_disk 3 $((20 << 20))
    may_fail_becomes 0
    wait_until 30 health_has 1 '^member 3: the disk'
    run "$QUORUMFS" status "$M1"
    [[ $status = 1 && $output == *"no voter may fail"* ]]
    within 60 "$QUORUMFS" status "$M1" --wait --majority
    make_room 3
    may_fail_becomes 1
}

@test "--majority waits for one" {
    local waiter
    member_stop 2
    member_stop 3
    run "$QUORUMFS" status "$M1" --majority
    same status "$status" 1
    "$QUORUMFS" status "$M1" --wait --majority >/dev/null 3>&- &
    waiter=$!
    members_start 2
    wait $waiter
    echo usable >"$M1/$T"
}

has_run_for() { (($(said_by 1 uptime) >= $1)); }

# The leader keeps much more of its log for a member that it has heard within election-timeout, which
# is 10 s here. A fast machine writes all that member 3 has to miss in less than that.
stop_until_away() {
    member_stop 3
    wait_until 60 has_run_for $(($(said_by 1 uptime) + 12))
}

fall_behind() { # member 3 misses more than the log keeps for it
    stop_until_away
    for _ in $(seq 190); do head -c 1000000 /dev/urandom >"$M1/$T"; done
}

# bats test_tags=slow
@test "history gives way when the leader has no room to copy its database" {
    fall_behind
    fill_disk 1 $((225 << 20))
    same "history before the copy is needed" "$(said_by 1 compacted)" 0
    members_start 3
    wait_until 120 cmp -s "$M1/$T" "$M3/$T"
    (($(said_by 1 compacted) > 0))
    may_fail_becomes 1
    member_stop 2
    echo "writes go on" >"$M1/$T"
}

is_small() { (($(stat -c %s "$(database_of "$1")") < 20 << 20)); }

failed_fetches() { grep -c 'its copy: no space left' "$M3.log"; }
fetch_fails_again() { (($(failed_fetches) > $1)); }

hold_after_failed_fetch() {
    local before
    member_stop 3
    before=$(failed_fetches)
    touch "$QFS_ROOT/hold"
    QUORUMFS_FAILPOINTS=replica.install.refused=hold:$QFS_ROOT/hold on 3 daemon_launch
    wait_until 120 fetch_fails_again "$before"
}

# Neither history nor the voter's own database can make room for the copy. So that database stays,
# even if the room comes just after a fetch has failed.
# bats test_tags=slow
@test "a voter that cannot catch up does not count, and health says why" {
    echo wipe >"$M1/.quorum/compact"
    wait_until 120 is_small 3
    stop_until_away
    for n in $(seq 190); do head -c 1000000 /dev/urandom >"$M1/$T-$n"; done
    cp "$M1/$T-1" "$M1/$T"
    fill_disk 3 $((150 << 20))
    members_start 3
    wait_until 60 health_has 1 '^member 3: it cannot catch up.*no space left'
    same may_fail "$(said_by 1 may_fail)" 0
    hold_after_failed_fetch
    make_room 3
    rm "$QFS_ROOT/hold"
    wait_until 120 cmp -s "$M1/$T" "$M3/$T"
    may_fail_becomes 1
}

@test "two members that have lost their data stop, and found no second tree" {
    local id started=()
    echo kept >"$M1/$T"
    allow_log 'knows an earlier member'
    for id in 2 3; do
        touch "$QFS_ROOT/m$id/$T" # this command comes behind the one with its own key
        member_stop "$id"
    done
    for id in 2 3; do
        mv "$QFS_ROOT/d$id" "$QFS_ROOT/lost$id"
        "$QUORUMFS" init "$QFS_ROOT/d$id" --id "$id" --cluster "$CLUSTER_LIST" --key "$QFS_ROOT/key" \
            "${PATIENT[@]}" >/dev/null
    done
    for id in 2 3; do "$QUORUMFS" serve "$QFS_ROOT/d$id" >"$QFS_ROOT/said$id" 2>&1 3>&- & started[id]=$!; done
    for id in 2 3; do
        status=0 && wait "${started[id]}" || status=$?
        same "status of member $id" "$status" 3
        grep -q 'Replace a member' "$QFS_ROOT/said$id"
        run "$QUORUMFS" serve "$QFS_ROOT/d$id"
        same "status of its next start" "$status" 3
    done
    for id in 2 3; do rm -r "$QFS_ROOT/d$id" && mv "$QFS_ROOT/lost$id" "$QFS_ROOT/d$id"; done
    members_start 2 3
    holds "$M2/$T" 'kept\n'
}

@test "the settings of a running member can be checked" {
    local conf=$QFS_ROOT/d1/quorumfs.conf
    "$QUORUMFS" check --settings "$QFS_ROOT/d1"
    cp "$conf" "$QFS_ROOT/conf"
    echo 'timout = 10s' >>"$conf"
    run "$QUORUMFS" check --settings "$QFS_ROOT/d1"
    cp "$QFS_ROOT/conf" "$conf"
    [[ $status = 1 && $output == *timout* ]]
    fails_with "No such file" "$QUORUMFS" check --settings "$QFS_ROOT/none"
}
