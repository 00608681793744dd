#!/usr/bin/env bats
# A lock with a token never has two holders. The judge is a lock of the local kernel, which each job
# keeps until its SIGKILL.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/netns
load ../lib/linger
load tokens

setup_file() {
    # shellcheck disable=SC2034 # cluster_init uses it
    PATIENT=()
    netns_file 4 && cluster_file 3 && allow_restarts && allow_log 'parts: |control: |replica: |peer: '
}
teardown_file() { cluster_file_end && netns_file_end; }
setup() { enter_token_test && make_token --lock "$T" && wait_all_follow; }
teardown() {
    touch "$S/end"
    plug 4
    for n in 1 2 3; do member_resume "$n"; done
    leave_token_test
}

JOB='trap "" TERM; exec 9>judge; flock -n 9 || echo $0 >>second; echo $0 >>ran
    until [ -e end ]; do sleep 0.05; done'

# The holder runs on machine 4, and its rival on the mount of member N.
start_holder() { # start_holder SESSION_TTL [OPTION...]
    set_session_ttl "$1"
    nsenter --net="/run/netns/$(netns_name 4)" "$QUORUMFS" lock "$T" --token-file line "${@:2}" -- \
        sh -c "$JOB" holder >>out 2>&1 3>&- &
    holder=$! jobs+=("$!")
    wait_until 30 test -s ran
}

start_rival() { # start_rival N
    "$QUORUMFS" lock "$T" --mount "$QFS_ROOT/m$1" -- sh -c "$JOB" rival >>out 2>&1 3>&- &
    jobs+=("$!")
    wait_until 30 grep -P "/$T\tnamed\twaits" "$M1/.quorum/holders"
}

rival_runs() { wait_until 60 grep rival ran; }
passes_on_safely() { rival_runs && absent second && wait_until 60 grep 'is lost' out; }
its_member() { in_netns 4 ss -Htnp state established | grep qfs-keeper | grep -oP '10\.77\.0\.\K[123](?=:)'; }
has_other_member() { its_member | grep -vx "$1"; }

@test "a holder that is cut off ends its job first, however long its grace is" {
    start_holder 3s --grace 3s
    start_rival 1
    unplug 4
    passes_on_safely
}

@test "the judge sees a holder that trusts its lock for too long" {
    needs_failpoints
    QUORUMFS_FAILPOINTS=cmd.lock.trusts=error start_holder 3s
    start_rival 1
    unplug 4
    rival_runs
    holds second 'rival\n'
}

@test "a keeper that is stopped ends its job first" {
    start_holder 3s
    start_rival 1
    kill -STOP "$holder" "$(pgrep -P "$(pgrep -P "$holder")")"
    rival_runs
    kill -CONT "$holder"
    passes_on_safely
}

@test "a holder whose only member hangs ends its job first" {
    hand_over 1
    start_holder 3s --via "$(grep -oP '10\.77\.0\.3:\d+' <<<"$CLUSTER_LIST")"
    start_rival 1
    member_pause 3
    passes_on_safely
}

@test "a revoked holder ends its job first" {
    start_holder 3s
    start_rival 1
    quorumfs token revoke "$T" --mount "$M2"
    passes_on_safely
}

@test "a waiter that is killed leaves the queue, however long its grace is" {
    start_holder 3s --grace 1h
    nsenter --net="/run/netns/$(netns_name 4)" "$QUORUMFS" lock "$T" --token-file line --grace 1h -- true 3>&- &
    wait_until 30 grep -P "/$T\tnamed\twaits" "$M1/.quorum/holders"
    kill -9 $!
    wait_until 30 eval "! grep -P '/$T\tnamed\twaits' '$M1/.quorum/holders'"
}

@test "a member that hangs, restarts or crashes costs no lock" {
    local n signal
    start_holder 20s
    wait_until 30 its_member
    n=$(its_member)
    member_pause "$n"
    wait_until 30 has_other_member "$n"
    member_resume "$n"
    for signal in HUP KILL; do
        wait_all_follow
        wait_until 30 its_member
        n=$(its_member)
        on "$n" away "$signal"
        wait_until 30 has_other_member "$n"
        on "$n" back
    done
    touch end
    wait "$holder"
    holds out ''
}
