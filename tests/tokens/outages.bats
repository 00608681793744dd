#!/usr/bin/env bats
# Commands that keep running while members stop, start or compact.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/linger
load tokens

setup_file() { cluster_file 3 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { touch "$S/end" && leave_token_test; }

# start NAME ARGUMENT...: the output goes to the file NAME, and the process to pid[NAME].
declare -gA pid
start() {
    "$QUORUMFS" "${@:2}" &>"$S/$1" 3>&- </dev/null &
    pid[$1]=$! jobs+=("$!")
}

exits_with() {
    local status=0
    wait_until 120 has_ended "${pid[$1]}"
    wait "${pid[$1]}" || status=$?
    same "status after '$(<"$S/$1")'" "$status" "$2"
}

@test "watch says when the majority is gone, or ends then" {
    local name
    on 1 restart HUP --timeout 5s
    wait_all_serve
    quorumfs token create "$T" --read "$T" -o token --mount "$M2"
    start patient watch "$M1/$T"
    start strict watch "$M1/$T" --require-majority
    start reading watch "$T" --require-majority --token-file token
    for name in patient strict reading; do wait_until 60 eval "date +%N >'$M2/$T/k' && grep put $name"; done
    on 2 away KILL
    on 3 away KILL
    wait_until 120 grep 'waiting for the cluster' patient
    exits_with strict 6
    exits_with reading 6
    on 2 back
    on 3 back
    on 1 restart HUP
    wait_until 120 write_on 2 "$T/later" 1
    wait_until 60 grep "put $T/later" patient
    grep 'answers again' patient
}

# bats test_tags=slow
@test "wait may begin during an outage" {
    local name
    on 1 restart HUP --timeout 5s
    wait_all_serve
    quorumfs token create "$T" --read "$T" -o token --mount "$M2"
    start strict watch "$M1/$T" --require-majority
    on 2 away KILL
    on 3 away KILL
    exits_with strict 6
    start mounted wait "$M1/$T/k"
    start reading wait "$T/k" --token-file token
    start short wait "$T/k" --token-file token --timeout 100ms
    start strict wait "$M1/$T/k" --require-majority
    exits_with short 75
    exits_with strict 6
    for name in mounted reading; do wait_until 120 grep 'waiting for the cluster' $name; done
    on 2 back
    on 3 back
    wait_until 120 write_on 2 "$T/k" 1
    for name in mounted reading; do exits_with $name 0; done
    on 1 restart HUP
}

@test "wait --mount waits for the mount, and a running wait outlives its end" {
    start running wait "$M1/$T/k"
    wait_until 60 eval 'readlink "/proc/${pid[running]}"/fd/* | grep events'
    member_end 1
    ends_with 1 'not on a quorumfs mount' quorumfs wait "$M1/$T/k"
    start short wait "$T/k" --absent --mount "$M1" --timeout 100ms
    exits_with short 75
    start early wait "$M1/$T/k" --mount "$M1"
    wait_until 60 grep 'waiting for the cluster' "$S/early"
    members_start 1
    wait_until 120 write_on 2 "$T/k" 1
    exits_with early 0
    exits_with running 0
}

is_queued() { quorumfs status "$M2" --locks | grep "pid ${pid[$1]},"; }

@test "a waiter of lock outlives restarts of its daemon" {
    local how
    start holder lock --mount "$M2" "$T" -- sh -c 'touch begun; until [ -e end ]; do sleep 0.1; done'
    wait_until 60 test -e begun
    for how in HUP KILL unmounted; do
        start $how lock --mount "$M1" "$T" -- test -e end
        wait_until 60 is_queued $how
        if [ $how = unmounted ]; then member_end 1 && members_start 1; else on 1 restart $how; fi
    done
    touch "$S/end"
    for how in HUP KILL unmounted; do exits_with $how 0; done
}

# bats test_tags=slow
@test "--timeout of lock and wait holds while the daemon is away" {
    wait_all_serve
    start holder lock --mount "$M2" "$T" -- sh -c 'touch begun; until [ -e end ]; do sleep 0.1; done'
    wait_until 60 test -e begun
    on 1 away HUP
    start locker lock --mount "$M1" "$T" --timeout 100ms -- true
    start waiter wait "$M1/$T/k" --timeout 100ms
    exits_with locker 75
    exits_with waiter 75
    on 1 back
    wait_all_serve
    start locker lock --mount "$M1" "$T" --timeout 10s -- true
    wait_until 60 eval 'is_queued locker || has_ended "${pid[locker]}"'
    member_end 1
    exits_with locker 75
    members_start 1
}

@test "after a lost lock, a script's server ends and its trap has time to clean up" {
    cat >failover <<'END'
trap '(sh -c "sleep 1.5; touch cleaned" &)' TERM # it outlasts the default, as an orphan
sh -c 'touch begun; exec sleep 600'
END
    start holder lock --mount "$M1" "$T" --grace 10m -- bash failover
    wait_until 60 test -e begun
    member_end 1
    members_start 1
    exits_with holder 1
    test -e "$S/cleaned"
}

# The member rings once for the gap and the change, since both come while the command runs.
# "early" may be read before the watcher has asked for rings.
@test "watch by a token reports a change that comes right behind a compaction" {
    local dir=$M1/$T/nginx value
    make_token --publish "$T/nginx"
    start_stranger watch "$T/nginx" --token-file line --since "$(<"$M1/.quorum/revision")" -- \
        sh -c 'echo "$QUORUMFS_PATH"; until [ -e "${QUORUMFS_PATH##*/}.done" ]; do sleep 0.1; done'
    touch early.done behind.done
    quorumfs put "$dir/early" 1
    wait_until 60 grep -q early out
    quorumfs put "$dir/busy" 1
    wait_until 60 grep -q busy out
    for value in 1 2; do quorumfs put "$M1/$T/other" "$value"; done
    quorumfs compact head --mount "$M1"
    quorumfs put "$dir/behind" 1
    touch busy.done
    wait_until 60 grep -q behind out
}
