#!/usr/bin/env bats
# A call is killed while the network holds its command, and its user does the work on another
# machine. When the network recovers, that newer write stays. Member 1 leads. With `reads = local`
# a call finds its file without the cluster, as it does while a read lease lasts.
# bats file_tags=slow
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers

KINDS=(rename unlink truncate chmod fsync close)

setup_file() {
    export QUORUMFS_READS=local
    netns_file 4 && cluster_file 3 && allow_readers || return 1
    allow_log 'commit of .* failed|behind|has not been heard'
    hand_over 1 && wait_all_follow && netns_reader 4 && readers_start r4
}

teardown_file() { netns_readers_end; }

setup() {
    enter_cluster_test
    hand_over 1
}

teardown() {
    local id
    for id in 1 2 3 4; do plug "$id"; done
    for id in 1 2 3; do in_netns "$id" nft flush ruleset; done
    throttle 1
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    leave_cluster_test
}

# prepare MACHINE: each kind has a directory, since the kernel lets one call at a time change it.
prepare() {
    local kind
    D=$QFS_ROOT/m$1/$T
    for kind in "${KINDS[@]}"; do
        mkdir -p "$D/$kind"
        write_on "$1" "$T/$kind/f" old
        actor_start "by_$kind" setsid
        case $kind in
        rename) write_on "$1" "$T/rename/new" abandoned ;;
        fsync) by_fsync open 3 "$D/fsync/f" w && by_fsync write 3 ab ;;
        close) by_close open 3 "$D/close/f" wt && by_close fill 3 a 300000 ;;
        esac
    done
}

begin_call() { # begin_call KIND
    case $1 in
    rename) actor_send by_rename rename "$D/rename/new" "$D/rename/f" ;;
    unlink) actor_send by_unlink unlink "$D/unlink/f" ;;
    truncate) actor_send by_truncate truncate "$D/truncate/f" 0 ;;
    chmod) actor_send by_chmod chmod "$D/chmod/f" 666 ;;
    *) actor_send "by_$1" "$1" 3 ;;
    esac
}

commands_waiting() { sed -n 's/^quorumfs_commands_waiting //p' "$QFS_ROOT/m$1/.quorum/metrics"; }

kill_calls() { # kill_calls MACHINE
    local kind
    for kind in "${KINDS[@]}"; do begin_call "$kind"; done
    becomes 'commands on their way' ${#KINDS[@]} commands_waiting "$1"
    for kind in "${KINDS[@]}"; do actor_signal "by_$kind" KILL; done
}

write_newer() {
    local kind
    for kind in "${KINDS[@]}"; do
        write_on 1 "$T/$kind/f" newer
        chmod 600 "$M1/$T/$kind/f"
    done
}

# The commands of a machine keep their order, so the store has seen those that waited.
newer_stays() { # newer_stays MACHINE
    local kind undone=
    wait_until 60 write_on "$1" "$T/later" x
    caught_up 1
    for kind in "${KINDS[@]}"; do
        file_is 1 "$T/$kind/f" newer && [ "$(stat -c %a "$M1/$T/$kind/f")" = 600 ] || undone+=" $kind"
    done
    same 'what was undone' "$undone" ''
}

# After so short a cut, TCP still delivers what was sent.
kill_in_short_cut() { # kill_in_short_cut MACHINE COMMAND-THAT-ENDS-THE-CUT...
    kill_calls "$1"
    write_newer
    nap 0.8
    "${@:2}"
    newer_stays "$1"
}

@test "on a follower, in a short cut" {
    prepare 2
    unplug 2
    kill_in_short_cut 2 plug 2
}

@test "on a reader, in a short cut" {
    prepare r4
    unplug 4
    kill_in_short_cut r4 plug 4
}

@test "on a follower whose packets have left their socket, and wait for ARP" {
    prepare 2
    in_netns 2 nft 'table arp cut { chain input { type filter hook input priority 0; drop; }; }'
    in_netns 2 ip neigh flush all
    kill_in_short_cut 2 in_netns 2 nft flush ruleset
}

is_fed_by_follower() { [[ $(said_by r4 parent) == [23] ]]; }

drop_from() { filter 1 "ip saddr 10.77.0.$1 drop"; }

@test "on a reader whose member is cut off from the leader" {
    wait_until 60 is_fed_by_follower
    prepare r4
    drop_from "$(said_by r4 parent)"
    kill_in_short_cut r4 unfilter 1
}

@test "a large close by itself, whose delay could be that of a slow link" {
    local KINDS=(close) machine
    wait_until 60 is_fed_by_follower
    for machine in r4 "$(said_by r4 parent)"; do
        prepare "$machine"
        drop_from "$(said_by r4 parent)"
        kill_in_short_cut "$machine" unfilter 1
        wait_until 60 is_fed_by_follower
    done
}

sent_to_leader() { tc -n "$(netns_name sw)" -s qdisc show dev port1 | awk '$1 == "Sent" {print $2}'; }
has_sent() { (($(sent_to_leader) > $1)); }

@test "a large close, while a slow link is still delivering it" {
    write_on 2 "$T" old
    actor_start A setsid
    A open 3 "$M2/$T" wt
    A fill 3 a 1000000
    throttle 1 1mbit
    actor_send A close 3
    wait_until 30 has_sent 100000
    actor_signal A KILL
    write_on 1 "$T" newer
    wait_until 60 grep -q "commit of \"/\?$T\" .* got a newer content" "$M2.log"
    everywhere "$T" newer
}

@test "but calls that are killed beside a large write do not make that begin anew" {
    local writer resets
    resets=$(grep -c 'made anew' "$M2.log") || true
    head -c 600000 /dev/urandom >"$QFS_ROOT/$T"
    write_on 2 "$T.small" old
    throttle 1 1mbit
    within 60 dd if="$QFS_ROOT/$T" of="$M2/$T" bs=1M conv=fsync status=none 3>&- &
    writer=$!
    while process_runs $writer; do timeout -s KILL 0.3 chmod 600 "$M2/$T.small" || true; done
    wait $writer
    cmp "$QFS_ROOT/$T" "$M1/$T"
    same resets "$(grep -c 'made anew' "$M2.log")" "$resets"
}

# kill_in_fsync ACTOR: A has opened the file and has written, and B is its child.
kill_in_fsync() {
    write_on 2 "$T" 0123456789
    actor_start A setsid
    A open 3 "$M2/$T" w
    A write 3 AB
    actor_fork A B
    unplug 2
    actor_send "$1" fsync 3
    becomes 'commands on their way' 1 commands_waiting 2
    actor_signal "$1" KILL
    nap 0.8
}

@test "a process that shares the descriptor learns that a killed fsync was dropped" {
    kill_in_fsync A
    plug 2
    wait_until 60 grep -q "commit of \"/\?$T\" .* failed" "$M2.log"
    B fails ETIMEDOUT write 3 CD
    B fails ETIMEDOUT fsync 3
    file_is 1 "$T" 0123456789
}

has_more_resets() { (($(grep -c 'made anew' "$M2.log") > $1)); }

@test "what it writes before it learns that is not stored alone, and its close fails" {
    local resets
    resets=$(grep -c 'made anew' "$M2.log") || true
    kill_in_fsync A
    B write 3 CD || same 'error of the write' "$SAID" ETIMEDOUT
    actor_send B close 3
    wait_until 60 has_more_resets "$resets"
    plug 2
    actor_end B ETIMEDOUT
    wait_until 60 caught_up 2
    everywhere "$T" 0123456789
}

@test "its close fails too if an earlier fsync is stored, and its own write has ended with the opener" {
    write_on 2 "$T" 0123456789
    actor_start A setsid
    A open 3 "$M2/$T" w
    A write 3 AB
    actor_fork A B
    actor_fork A C
    member_pause 1
    actor_send C fsync 3
    becomes 'commands on their way' 1 commands_waiting 2
    actor_signal C KILL
    B write 3 CD
    actor_signal A KILL
    actor_send B close 3
    waits "${ACTOR_PID[B]}"
    member_resume 1
    actor_end B EIO
    everywhere "$T" AB23456789
}

@test "the opener's writes stay if its child is killed in an fsync" {
    kill_in_fsync B
    A write 3 CD
    actor_send A close 3
    plug 2
    actor_end A
    file_is 1 "$T" ABCD456789
}
