#!/usr/bin/env bats
# A poll changes no lock, and never waits. Go polls each file that it opens.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/linger
load cut
load server

answers() { curl -fsS -m 20 --unix-socket "$QFS_ROOT/$T.$1" http://localhost/; }

# start_server NAME FILE HOW: it ends with the actors.
start_server() {
    build_server
    setsid "$QFS_ROOT/server" "$QFS_ROOT/$T.$1" "$2" "$3" 3>&- &
    # shellcheck disable=SC2034
    ACTOR_PID[$1]=$!
    disown
    wait_until 30 answers "$1"
}

start_holders() {
    start_server flock "$F" flock
    start_server fcntl "$F.ranges" fcntl
    start_server named "$M1/.quorum/locks/$T" open
    A open 9 "$F.polled" wc
    A flock 9 x
}

poll_says() { A poll 9 && [ "$(said)" = "$1" ]; }

all_locks_are_held() {
    wait_until 60 poll_says ready
    reconnect
    write_elsewhere "$T.later" x # the majority can be back without member 2
    actor_start B setsid
    B open 3 "$M2/$T" w
    B fails EAGAIN flock 3 x
    B open 4 "$M2/$T.ranges" w
    B fails EAGAIN lock 4 w
    B fails EAGAIN open 5 "$M2/.quorum/locks/$T" wn
}

@test "Go servers keep their locks while the whole cluster has no majority" {
    local before
    start_holders
    before=$(doubts)
    for n in 1 2 3; do unplug "$n"; done
    wait_until 60 has_more_doubts "$before"
    poll_says err
    for name in flock fcntl named; do answers $name; done
    for n in 1 2 3; do plug "$n"; done
    all_locks_are_held
}

@test "they keep them too if their daemon is away meanwhile" {
    start_holders
    for n in 2 3; do unplug "$n"; done
    on 1 away HUP
    wait_until 60 poll_says err
    for name in flock fcntl named; do answers $name; done
    on 1 back
    for n in 2 3; do plug "$n"; done
    all_locks_are_held
}

@test "a Go server that has a file open goes on serving while the daemon is away" {
    local status=0
    start_server plain "$F" open
    for signal in HUP KILL; do
        on 1 away $signal
        answers plain && answers plain || status=$?
        on 1 back
        same "status of curl after SIG$signal" $status 0
    done
}
