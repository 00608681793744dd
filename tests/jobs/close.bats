#!/usr/bin/env bats
# A close that commits waits for `close-timeout`, also without a leader. Nothing else waits for that.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/linger

setup_file() {
    export PATIENT=(--session-ttl 10s) QUORUMFS_CLOSE_TIMEOUT=10m
    may_stop_timed_commits
    cluster_file 2
    allow_log 'commit of .* failed|majority|2 voters|lock: '
    export QUORUMFS_TIMEOUT=3s
    on 1 restart HUP
}

teardown_file() { cluster_file_end; }

setup() {
    enter_cluster_test
    F=$M1/$T
    wait_until 30 write_on 1 "$T" old
    actor_start A setsid
}

teardown() {
    rm -f "$QFS_ROOT/hold"
    actors_end
    leave_cluster_test
}

lose_majority() { member_pause 2 && becomes leader 0 said_by 1 leader; }
regain_majority() { member_resume 2 && wait_all_follow; }
is_stored() { wait_until 30 file_is 2 "$T" "$1"; }

# begin_close ACTOR: of a new content, when it is known that there is no leader.
begin_close() {
    "$1" open 3 "$F" wt
    "$1" write 3 new
    lose_majority
    close_waits "$1"
}

# The close of a process that exits returns after `timeout`, which shows that this has passed.
@test "a close outlasts timeout, while an exit and other calls do not" {
    actor_start B setsid
    B open 3 "$F.exit" wct
    B write 3 last
    begin_close A
    fails_with "$TIMED_OUT" mkdir "$F.d"
    B exit
    actor_waits A
    regain_majority
    actor_end A
    is_stored new
    wait_until 30 file_is 2 "$T.exit" last
}

@test "it outlasts timeout with the default settings too" {
    actor_start B setsid
    (unset QUORUMFS_TIMEOUT QUORUMFS_CLOSE_TIMEOUT && on 1 restart HUP)
    wait_until 30 write_on 1 "$T" old
    B open 3 "$F.exit" wct
    B write 3 last
    begin_close A
    B exit
    actor_waits A
    regain_majority
    actor_end A
    is_stored new
    holds "$M1/.quorum/config/close-timeout" '2m\n'
    on 1 restart HUP
}

@test "its caller can be killed, and an fsync does not take the write for stored" {
    actor_start B setsid
    B open 3 "$F" r
    begin_close A
    actor_signal A TERM
    B fails ETIMEDOUT fsync 3
    regain_majority
    is_stored new
}

@test "a script's handler of SIGTERM gets its turn" {
    mkfifo "$QFS_ROOT/go"
    setsid bash -c "trap 'exit 7' TERM; { echo new; touch $QFS_ROOT/wrote; read <$QFS_ROOT/go; } >$F" 3>&- &
    local script=$! status=0
    wait_until 30 test -e "$QFS_ROOT/wrote"
    lose_majority
    echo >"$QFS_ROOT/go"
    waits $script
    kill $script
    wait_until 30 has_ended $script
    wait $script || status=$?
    same status $status 7
    regain_majority
    is_stored new
}

@test "behind it, an fsync fails in time, and a second close can be killed" {
    A open 3 "$F" wt
    actor_fork A B
    A write 3 new
    lose_majority
    close_waits A
    B fails ETIMEDOUT fsync 3
    actor_begin B close 3
    waits "${ACTOR_PID[B]}"
    actor_signal B KILL
}

@test "a commit for which no close waits is stored too, and keeps nobody from the status" {
    A open 3 "$F.new" wct
    actor_fork A B
    A close 3
    B write 3 late
    lose_majority
    actor_signal B KILL
    within 30 cat "$M1/.quorum/status"
    regain_majority
    wait_until 30 file_is 2 "$T.new" late
}

@test "a write under a lock waits only while the lock lasts, so that it cannot overwrite the next holder's" {
    A open 9 "$F.lock" wc
    A child flock 9 x # as flock(1) does with a descriptor
    begin_close A
    actor_end A ETIMEDOUT
    regain_majority
    wait_until 30 write_on 1 "$T.later" x
    is_stored old
}

@test "so does a write under a named lock" {
    A open 9 "$M1/.quorum/locks/$T" w
    begin_close A
    actor_end A ETIMEDOUT
}

@test "the lock of another job does not shorten the wait, even if its process has ended" {
    actor_start B setsid
    B open 9 "$F.lock" wc
    B child flock 9 x
    B open 3 "$F.locked" wct
    begin_close A
    B fails ETIMEDOUT close 3
    regain_majority
    actor_end A
    is_stored new
}

@test "a restart waits for it, and the mount serves meanwhile" {
    begin_close A
    kill -HUP "$(on 1 daemon_pid)"
    wait_until 30 grep -q 'the restart waits for closes' "$M1.log"
    kill -HUP "$(on 1 daemon_pid)"
    within 30 cat "$M1/.quorum/status"
    fails_with "$TIMED_OUT" touch "$F.other"
    actor_waits A
    member_resume 2
    actor_end A
    on 1 daemon_gone 0
    on 1 back
    is_stored new
}

@test "the next daemon lets it wait for the session" {
    A open 3 "$F" wt
    A write 3 new
    lose_majority
    on 1 restart HUP
    close_waits A
    regain_majority
    actor_end A
    is_stored new
}

@test "the next daemon drops it with the lock of its job" {
    no_timed_commits
    A open 9 "$F.lock" wc
    A flock 9 x
    A open 3 "$F" wa
    A write 3 new
    member_pause 2
    on 1 restart HUP
    actor_begin A close 3
    actor_answer A || true
    [[ $SAID = ETIMEDOUT || $SAID = ESTALE ]] # the latter if the restart has outlasted the lock
    regain_majority
    wait_until 30 write_on 1 "$T.later" x
    is_stored old
}

use_short_close_timeout() { on 1 restart HUP --close-timeout 8s && wait_until 30 write_on 1 "$T" old; }

@test "it holds up a restart only for close-timeout, and sync reports the loss" {
    use_short_close_timeout
    begin_close A
    on 1 away HUP
    actor_end A ETIMEDOUT
    member_resume 2
    on 1 back
    wait_until 30 file_is 1 "$T" old
    fails_with 'timed out' sync "$F"
}

@test "a restart keeps the writes of other jobs, although a close and an unlock find no majority" {
    use_short_close_timeout
    actor_start B setsid
    actor_start C setsid
    B open 9 "$F.lock" wc
    B flock 9 x
    C open 3 "$F.slow" wct
    C write 3 one
    begin_close A
    B close 9
    on 1 away HUP
    actor_end A ETIMEDOUT
    member_resume 2
    on 1 back
    wait_until 30 file_is 1 "$T" old
    C write 3 +two
    C close 3
    file_is 2 "$T.slow" one+two
    within 30 flock "$M2/$T.lock" true
}

@test "a restart drops the writes behind an unfinished commit, and keeps those to other files" {
    needs_failpoints
    no_timed_commits
    QUORUMFS_FAILPOINTS=replica.committed=hold:$QFS_ROOT/hold on 1 restart HUP
    wait_until 30 write_on 1 "$T" old
    actor_start C setsid
    C open 3 "$F.slow" wct
    C write 3 one
    A open 3 "$F" wa
    actor_fork A B
    A write 3 +sent
    touch "$QFS_ROOT/hold"
    actor_begin B fsync 3
    becomes 'files with unsent writes' 1 dirty_files
    kill -HUP "$(on 1 daemon_pid)"
    wait_until 30 grep -q "$T.slow.* kept for the daemon" "$M1.log"
    rm "$QFS_ROOT/hold"
    on 1 daemon_gone 0
    actor_end B ECONNABORTED
    on 1 back
    A fails ESTALE write 3 +more
    C write 3 +two
    C close 3
    file_is 2 "$T.slow" one+two
}

@test "it holds up no stop" {
    begin_close A
    within 30 "$QUORUMFS" stop "$M1"
    actor_end A ETIMEDOUT
    on 1 daemon_gone
}

@test "it holds up no stop that comes during a restart" {
    begin_close A
    kill -HUP "$(on 1 daemon_pid)"
    within 30 "$QUORUMFS" stop "$M1"
    actor_end A ETIMEDOUT
    on 1 daemon_gone
}

@test "a write under a lock outlasts timeout while the lock lasts" {
    echo 1h >"$M1/.quorum/config/session-ttl"
    on 1 restart HUP
    wait_until 30 write_on 1 "$T" old
    actor_start B setsid
    B open 3 "$F.exit" wct
    A open 9 "$F.lock" wc
    A flock 9 x
    begin_close A
    B exit
    regain_majority
    actor_end A
    is_stored new
}

@test "it fails when close-timeout has passed" {
    local began
    on 1 restart HUP --close-timeout 4s
    wait_until 30 write_on 1 "$T" old
    A open 3 "$F" wt
    lose_majority
    began=$(date +%s%N)
    A fails ETIMEDOUT close 3
    (($(ms_since "$began") >= 4000))
}
