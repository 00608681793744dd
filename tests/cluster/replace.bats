#!/usr/bin/env bats
# A member with a damaged or outdated log replaces itself, and a clone leaves the original alone.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands

setup_file() {
    cluster_file 3 && hand_over 1
    allow_log 'replace|old copy|runs twice|voters tolerate|peer: '
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test && D3=$QFS_ROOT/d3 && wait_until 60 all_healthy; }
teardown() { leave_cluster_test; }

all_healthy() { [ "$(cat "$QFS_ROOT"/m[123]/.quorum/health | xargs)" = 'ok ok ok' ]; }
damage_log() { truncate -s 5 "$D3/raft/starts"; }

# start_ends STATUS TEXT [OPTION...]: member 3 does not come up.
start_ends() {
    on 3 daemon_launch "${@:3}"
    wait_until 60 test -s "$M3.exit"
    force_unmount "$M3"
    same "exit status" "$(cat "$M3.exit")" "$1"
    tail -3 "$M3.log" | grep -- "$2"
}

# is_replaced OLD_ID: the machine votes under a later id, has the last write, and keeps no old files.
is_replaced() {
    quorumfs status "$M3" --wait
    (($(said_by 3 member) > $1))
    same "role, members and voters" "$(said_by 3 role) $(said_by 3 members) $(said_by 3 voters)" 'follower 3 3'
    file_is 3 "$T" new
    wait_until 30 test ! -e "$D3/replaced"
}

writes_end_member_3() {
    local i
    for i in {1..200}; do echo "$i" >"$M1/$T.more"; done
    test -s "$M3.exit"
}

copy_running_member() {
    write_on 3 "$T" old
    member_pause 3
    cp -a --sparse=always "$D3" "$QFS_ROOT/$T"
    member_resume 3
}

@test "a copy of a running member is refused when it is put back, and replaces itself" {
    echo 'id = 3' >>"$D3/quorumfs.conf"
    copy_running_member
    write_on 3 "$T" new
    member_stop 3
    rm -r "$D3" && mv "$QFS_ROOT/$T" "$D3"
    members_start 3
    grep 'asks the others to replace it: .*old copy' "$M3.log"
    is_replaced 3
}

# bats test_tags=slow
@test "the same copy can be put back a second time" {
    local id
    copy_running_member
    write_on 3 "$T" new
    for _ in 1 2; do
        id=$(said_by 3 member)
        member_stop 3
        rm -r "$D3" && cp -a --sparse=always "$QFS_ROOT/$T" "$D3"
        members_start 3
        is_replaced "$id"
    done
}

# bats test_tags=slow
@test "an old clone that only claims the address does not replace the stopped original" {
    local id
    id=$(said_by 3 member)
    copy_running_member
    member_stop 3 && members_start 3
    wait_until 60 all_healthy # both others have seen the original since the copy
    member_stop 3
    fails_with 'may be a clone' quorumfs serve "$QFS_ROOT/$T" --listen "127.0.0.1:$(next_ports)" \
        --advertise "$(<"$M1/.quorum/members/$id/address")"
    members_start 3
    quorumfs status "$M3" --wait
    same "id of the original" "$(said_by 3 member)" "$id"
}

@test "a clone stops for good, and the original goes on" {
    local id
    id=$(said_by 3 member)
    copy_running_member
    for _ in 1 2; do
        run quorumfs serve "$QFS_ROOT/$T" --listen "127.0.0.1:$(next_ports)"
        same "status of the clone, which said: $output" "$status" 3
        [[ $output == *'runs twice'* ]]
    done
    member_stop 3 && members_start 3
    write_on 3 "$T" new
    same "id of the original" "$(said_by 3 member)" "$id"
}

# bats test_tags=slow
@test "a replacement goes on after a crash at each step, and the setting turns it off" {
    needs_failpoints
    local id point
    id=$(said_by 3 member)
    write_on 3 "$T" new
    member_stop 3
    damage_log
    start_ends 1 'is damaged' --auto-replace no
    for point in join.fetched=crash join.committed=crash replace.joined=crash successor.aside=crash@3 \
        successor.wiped=crash successor.move=crash@2; do
        QUORUMFS_FAILPOINTS=replica.$point start_ends 137 ''
    done
    same "the old log" "$(wc -c <"$D3/replaced/raft/starts")" 5
    members_start 3
    is_replaced "$id"
    same "ids used" "$(said_by 3 member)" $((id + 1))
}

# bats test_tags=slow
@test "without a majority of others a damaged member keeps its files, and tries again later" {
    local id
    id=$(said_by 3 member)
    write_on 3 "$T" new
    member_stop 3
    member_kill 2
    damage_log
    start_ends 1 'cannot replace itself'
    test -e "$D3/CURRENT"
    members_start 2
    hand_over 1
    members_start 3
    is_replaced "$id"
}

@test "a directory that was copied before and after a stop has each entry of its log once" {
    local id
    allow_log 'earlier copy of a closed segment'
    id=$(said_by 3 member)
    copy_running_member
    write_on 3 "$T" new
    member_stop 3
    cp -a --sparse=always "$D3/." "$QFS_ROOT/$T"
    rm -r "$D3" && mv "$QFS_ROOT/$T" "$D3"
    members_start 3
    grep 'removed "open-.*earlier copy' "$M3.log"
    quorumfs status "$M3" --wait
    file_is 3 "$T" new
    same id "$(said_by 3 member)" "$id"
}

# bats test_tags=slow
@test "a mount that lingers outlasts the replacement, with its open files" {
    local id fd
    id=$(said_by 3 member)
    member_stop 3
    QUORUMFS_LINGER=10m members_start 3
    write_on 3 "$T" new
    mkfifo "$QFS_ROOT/go" && exec {fd}<>"$QFS_ROOT/go"
    (exec <"$M3/$T" && echo open && read -ru "$fd" && cat) >"$QFS_ROOT/$T" 3>&- &
    wait_until 30 grep -q open "$QFS_ROOT/$T"
    kill -HUP "$(on 3 daemon_pid)" && on 3 daemon_gone 0
    damage_log
    on 3 daemon_launch --linger 10m
    echo >&"$fd"
    wait_until 60 grep -qx new "$QFS_ROOT/$T"
    is_replaced "$id"
}

# bats test_tags=slow
@test "a member whose state differs again with a new database replaces itself" {
    needs_failpoints
    local id
    allow_log 'differs|damaged|watchers were not told'
    id=$(said_by 3 member)
    write_on 3 "$T" new
    member_stop 3
    QUORUMFS_FAILPOINTS=store.diverge=error on 3 daemon_launch
    wait_until 90 writes_end_member_3
    force_unmount "$M3"
    rm -r "$D3/diverged-1" # its first database
    members_start 3
    is_replaced "$id"
}

@test "each member's health shows a stopped helper process" {
    local helpers
    allow_log 'qfs-helpers is stopped'
    helpers=$(pgrep -P "$(on 2 daemon_pid)" qfs-helpers)
    kill -STOP "$helpers"
    wait_until 30 grep 'member 2: the helper process qfs-helpers is stopped' "$M1/.quorum/health"
    kill -CONT "$helpers"
    wait_until 30 all_healthy
}

# bats test_tags=slow
@test "a member that was removed does not come back by replacing itself" {
    local id
    id=$(said_by 3 member)
    member_stop 3
    wait_until 30 rmdir "$M1/.quorum/members/$id"
    damage_log
    start_ends 3 'was removed from the cluster'
    same members "$(said_by 1 members)" 2
}
