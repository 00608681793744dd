#!/usr/bin/env bats
# The commands that run a COMMAND: quorumfs lock and quorumfs announce. tests/examples has more.
# shellcheck disable=SC2016 # the inner shells expand it
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    name=l$BATS_TEST_NUMBER
    lock=$MNT/.quorum/locks/$name
    cd "$S" || return 1
}
teardown() { touch "$S/end" && leave_test; }

# background ARGUMENT...: $job is the process of quorumfs.
background() {
    "$QUORUMFS" "$@" >"$S/out" 2>&1 3>&- </dev/null &
    job=$!
}
waits_for_end=(sh -c 'echo $$ >>begun; until [ -e end ]; do sleep 0.05; done')

job_ends_with() {
    local status=0
    wait_until 10 eval "! process_runs $job"
    wait "$job" || status=$?
    same "exit status" "$status" "$1"
}

@test "lock gives its command the token, and gives back its status" {
    local before
    before=$(rev)
    same token "$(quorumfs lock "$name" -- printenv QUORUMFS_TOKEN)" $((before + 1))
    same "input, value and options" \
        "$(echo in | as_user lock --value v "$lock" sh -c 'cat - "$0"; echo "$1"' "$lock" -h | xargs)" 'in v -h'
    ends_with 7 '' quorumfs lock "$name" -- sh -c 'exit 7'
    ends_with 137 '' quorumfs lock "$name" -- sh -c 'kill -9 $$'
    ends_with 127 'cannot run "nonesuch"' quorumfs lock "$name" -- nonesuch
    ends_with 2 'bad name "app/db"' quorumfs lock app/db -- true
    ends_with 2 'bad name ".db"' quorumfs lock .db -- true
    ends_with 2 'bad value "0" for --limit' quorumfs lock db --limit 0 -- true
}

@test "lock excludes others, gives up after --timeout, and passes a signal on" {
    background lock "$name" -- sh -c 'echo $$ >begun; exec sleep 600' # a child would keep the lock
    wait_until 10 test -s begun
    ! flock -n "$lock" true || false
    ends_with 75 'held by another' quorumfs lock "$name" --timeout 0 -- touch ran
    ends_with 75 'held by another process, or the cluster has not answered' quorumfs lock "$name" --timeout 100ms -- touch ran
    absent ran
    kill -TERM "$job"
    job_ends_with 143
    quorumfs lock "$name" --timeout 0 -- true
}

@test "lock --limit has so many places" {
    background lock "$name" --limit 2 -- "${waits_for_end[@]}"
    wait_until 10 test -s begun
    ends_with 75 'held by another' quorumfs lock "$name" --limit 2 -- \
        "$QUORUMFS" lock "$name" --limit 2 --timeout 100ms -- true
    quorumfs lock "$name" --limit 2 --timeout 0 -- true
    touch end
    job_ends_with 0
}

has_waiters() { [ "$(fact "$lock${2:-}" waiters)" = "$1" ]; }

@test "lock and lock --limit exclude each other, and neither starves the other" {
    local first second
    background lock "$name" --limit 2 --value v -- "${waits_for_end[@]}"
    wait_until 10 test -s begun
    ends_with 75 'held by another' quorumfs lock "$name" --timeout 0 -- touch ran
    ends_with 75 'held by another' quorumfs lock "$name" --timeout 100ms -- touch ran
    same values "$(cat "$lock")/$(cat "$lock.1")" /v
    quorumfs lock "$name" -- sh -c 'echo alone >>order; until [ -e next ]; do sleep 0.05; done' &
    first=$!
    wait_until 10 has_waiters 1
    ends_with 75 'held by another' quorumfs lock "$name" --limit 2 --timeout 0 -- touch ran
    quorumfs lock "$name" --limit 2 -- sh -c 'echo limited >>order' &
    second=$!
    wait_until 10 has_waiters 2
    touch end
    job_ends_with 0
    wait_until 10 test -s order
    ends_with 75 'held by another' quorumfs lock "$name" --limit 2 --timeout 100ms -- touch ran
    holds order 'alone\n'
    touch next
    wait "$first"
    wait "$second"
    holds order 'alone\nlimited\n'
    absent ran
    for _ in {1..10}; do
        quorumfs lock "$name" --timeout 0 -- true
        quorumfs lock "$name" --limit 1 --timeout 0 -- true
    done
}

@test "lock --limit waits over a restart for a holder without a limit, and then excludes one" {
    local holder
    quorumfs lock "$name" -- sh -c 'touch held; exec sleep 600' 2>/dev/null &
    holder=$!
    wait_until 10 test -e held
    background lock "$name" --limit 2 -- "${waits_for_end[@]}"
    wait_until 10 has_waiters 1
    daemon_kill
    wait "$holder" || true
    daemon_start
    wait_until 30 test -s "$S/begun"
    is_held
    daemon_kill
    job_ends_with 1
    daemon_start
}

is_held() { ends_with 75 'held by another' quorumfs lock --mount "$MNT" "$name" --timeout 0 -- true; }

@test "the lock is held until the last descendant has ended, also after a change of user" {
    background lock --mount "$MNT" "$name" -- python3 -c 'import subprocess, sys; subprocess.run(sys.argv[1:])' \
        setpriv --reuid 4321 "${waits_for_end[@]}"
    wait_until 10 test -s begun
    kill -TERM "$job"
    job_ends_with 143
    is_held
    touch end
    quorumfs lock --mount "$MNT" "$name" -- test ! -e "/proc/$(cat begun)"
    rm end
    same "a command that goes into the background" \
        "$(quorumfs lock --mount "$MNT" "$name" -- sh -c '"$@" >/dev/null 2>&1 & echo left' - "${waits_for_end[@]}" 2>&1 |
            sed '/goes on, and keeps the lock/d')" left
    is_held
    touch end
    quorumfs lock --mount "$MNT" "$name" -- true
}

@test "each signal reaches the command once, and the wrapper dies as the command does" {
    within 60 python3 - "$QUORUMFS" lock --mount "$MNT" "$name" -- 3>&- <<'END'
import os, signal as s, subprocess, sys
tells = """import signal as s
s.pthread_sigmask(s.SIG_BLOCK, s.valid_signals() - {s.SIGINT})
s.signal(s.SIGINT, s.SIG_DFL)
s.pthread_sigmask(s.SIG_UNBLOCK, {s.SIGINT})
print(0, flush=True)
while True: print(int(s.sigwait(s.valid_signals() - {s.SIGINT})), flush=True)"""
job = subprocess.Popen(sys.argv[1:] + ["python3", "-c", tells], stdout=subprocess.PIPE, start_new_session=True)
assert int(job.stdout.readline()) == 0
for send, number in (os.killpg, s.SIGRTMIN), (os.kill, s.SIGWINCH), (os.kill, s.SIGALRM), (os.kill, s.SIGRTMAX):
    send(job.pid, number)
    assert (seen := int(job.stdout.readline())) == number, (seen, number)
job.send_signal(s.SIGINT)
assert (status := job.wait()) == -s.SIGINT, status
END
}

@test "lock --limit skips no job while a place is free" {
    flock "$lock.queue" timeout 60 "$QUORUMFS" lock --mount "$MNT" "$name" --limit 2 --timeout 0 -- touch ran 3>&-
    [ -e ran ]
}

@test "announce puts its file back, and takes it along when it was replaced" {
    background announce "$T/d/f" first -- "${waits_for_end[@]}"
    wait_until 10 test -s begun
    ends_with 1 '' quorumfs announce "$T/d/f" second -- false
    becomes value first cat "$T/d/f"
    sed -i s/first/edited/ "$T/d/f"
    touch end
    job_ends_with 0
    absent "$T/d/f"
    echo kept >"$T/plain"
    ends_with 127 'cannot run "nonesuch"' quorumfs announce "$T/plain" v -- nonesuch
    holds "$T/plain" 'kept\n'
}

# bats test_tags=slow
@test "announce passes a signal on while the member is stopped" {
    background announce "$T/f" v -- sh -c 'trap "touch got" USR1; echo $$ >begun; until [ -e end ]; do sleep 0.05; done'
    wait_until 10 test -s begun
    kill -STOP "$(daemon_pid)"
    wait_until 10 eval 'grep -qs request_wait "/proc/$(pgrep -P "$job")"/task/*/wchan' && kill -USR1 "$job" &&
        wait_until 10 test -e got || true
    cp got got-in-time || true
    kill -CONT "$(daemon_pid)"
    touch end
    job_ends_with 0
    [ -e got-in-time ]
}

@test "a lost lock ends the command and all that it started, also what ignores SIGTERM" {
    background lock "$name" -- sh -c '(trap "" TERM; exec setsid "$@") & "$@"; true' - "${waits_for_end[@]}"
    wait_until 10 eval '[ "$(wc -l <begun)" = 2 ]'
    daemon_kill
    job_ends_with 1
    grep -q "the lock \"$name\" is lost" "$S/out"
    while read -r pid; do ! process_runs "$pid" || fail "process $pid runs on"; done <"$S/begun"
    daemon_start
}

# bats test_tags=slow
@test "a member that is stopped cannot say that the lock is lost: the command is ended all the same" {
    echo 4s >"$MNT/.quorum/config/session-ttl"
    allow_log 'was not kept alive'
    background lock "$name" -- "${waits_for_end[@]}"
    wait_until 10 test -s begun
    kill -STOP "$(daemon_pid)"
    wait_until 10 eval "! process_runs $(cat begun)" || true
    kill -CONT "$(daemon_pid)"
    job_ends_with 1
    grep -q 'the member does not answer' "$S/out"
    echo 10s >"$MNT/.quorum/config/session-ttl"
}

@test "announce keeps a file while its command runs, also over a restart of the member" {
    background announce --ttl 1h -- "$T/a/-b c" -1 -- "${waits_for_end[@]}"
    wait_until 10 test -s begun
    same value "$(cat "$T/a/-b c")" -1
    daemon_end
    wait_until 10 grep -q 'is not announced for now' "$S/out"
    same "below the mount point" "$(ls -A "$MNT")" ''
    daemon_start
    wait_until 10 grep -q 'is announced again' "$S/out"
    touch "$S/end"
    job_ends_with 0
    absent "$T/a/-b c"
}

@test "announce runs nothing if the file cannot be made" {
    ends_with 1 'cannot be announced: Permission denied' as_user announce "$T/f" v -- touch ran
    ends_with 1 'cannot be announced: Is a directory' quorumfs announce "$T" v -- touch ran
    ends_with 2 'for --ttl' quorumfs announce "$T/f" v --ttl 1ms -- touch ran
    absent ran
}

@test "lock fails if its command ends just when the lock is lost, also if it leaves a child" {
    local child keeper
    for child in true 'sleep 1000'; do
        rm -f begun end
        background lock "$name" -- sh -c "$child"' & exec "$@"' - "${waits_for_end[@]}"
        wait_until 10 test -s begun
        keeper=$(pgrep -P "$job")
        kill -STOP "$keeper"
        touch end
        wait_until 10 eval "! process_runs $(cat begun)"
        daemon_kill
        kill -CONT "$keeper"
        daemon_start
        cd "$S"
        job_ends_with 1
        grep -q "the lock \"$name\" is lost" "$S/out"
    done
}
