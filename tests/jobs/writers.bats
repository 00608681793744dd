#!/usr/bin/env bats
# A slow `cmd > f` over a clean restart. mount/linger.bats has what a crash does to it.
load ../lib/harness
load ../lib/linger
setup_file() { may_stop_timed_commits && mount_file; }
teardown_file() { unmount_file; }

setup() {
    enter_test && cd /
    put "$T/f" old
    actor_start A setsid
}

teardown() {
    touch "$S/go"
    daemon_alive || back
    leave_test
}

may_drop() { allow_log 'dropped: the member has restarted'; }

@test "what a slow command has written is stored when it ends after a restart" {
    local shell script jobs=()
    # shellcheck disable=SC2016 # the job expands these
    script='exec 4>"$1.old" 5>"$1.new" 6>>"$1.log" 7>"$1.late"
        for fd in 4 5 6; do printf new >&$fd; done
        : >"$2"
        until [ -e "$3" ]; do sleep 0.05; done
        printf new >&7'
    for shell in bash dash; do
        for name in old log late; do put "$T/$shell.$name" old; done
        setsid -w "$shell" -ec "$script" job "$T/$shell" "$S/$shell" "$S/go" 3>&- &
        jobs+=($!)
        wait_until 30 test -e "$S/$shell"
    done
    restart HUP
    holds "$T/bash.old" old
    absent "$T/bash.new"
    touch "$S/go"
    wait "${jobs[0]}"
    wait "${jobs[1]}"
    for name in {bash,dash}.{old,new,late}; do holds "$T/$name" new; done
    for name in {bash,dash}.log; do holds "$T/$name" oldnew; done
}

@test "writers go on over two restarts, and their rights come with the content" {
    chmod 600 "$T/f"
    A open 3 "$T/f" +t
    A write 3 one
    A fchmod 3 644
    A open 4 "$T/new" wc
    A write 4 one
    A fchmod 4 640
    setfattr -n user.k -v v "/proc/${ACTOR_PID[A]}/fd/4"
    restart HUP
    A write 3 +two
    restart HUP
    A pread 3 0 100
    same "its own content" "$(said)" one+two
    same "the mode of the old content" "$(stat -c %a "$T/f")" 600
    A write 4 +two
    A close 3
    A close 4
    holds "$T/f" one+two
    holds "$T/new" one+two
    same modes "$(stat -c %a "$T/f" "$T/new" | xargs)" '644 640'
    same attribute "$(getfattr --absolute-names --only-values -n user.k "$T/new")" v
}

@test "a service registers over a restart, also if its old lease ends" {
    local leases=$MNT/.quorum/leases keys=keys/${T##*/}
    mkdir "$leases"/{old,new}
    echo 1h | tee "$leases/old/ttl" >"$leases/new/ttl"
    echo old >"$leases/old/$keys/f"
    A open 3 "$leases/new/$keys/f" wct
    A open 4 "$leases/new/$keys/g" wct
    A write 4 up
    restart HUP
    same size "$(stat -L -c %s "/proc/${ACTOR_PID[A]}/fd/3")" 4
    rmdir "$leases/old"
    A write 3 up
    A close 3
    A close 4
    for name in f g; do
        holds "$T/$name" up
        same lease "$(fact "$T/$name" lease)" new
    done
}

# A holder's writes are committed when it pauses for a second, so this one keeps writing.
holder_starts() {
    # shellcheck disable=SC2016 # the job expands these
    setsid -w bash -ec 'exec 9>>"$1"
        flock 9
        until echo $((++n)) >&9 || exit; echo $n >>"$2/written"; [ -e "$2/go" ]; do sleep 0.05; done
        flock -u 9' job "$T/log" "$S" 3>&- &
    holder=$!
    wait_until 30 test -s "$S/written"
}

@test "a holder commits under its lock what it wrote before the restart" {
    holder_starts
    restart HUP
    same holders "$(grep -c holds "$MNT/.quorum/holders")" 1
    touch "$S/go"
    wait "$holder"
    cmp "$T/log" "$S/written"
}

@test "a lock file with a content can be locked after the restart" {
    A open 3 "$T/f" wct
    restart HUP
    A flock 3 x
    A close 3
    holds "$T/f" ''
}

@test "a writer that is killed during or after the restart publishes nothing" {
    may_drop
    allow_log 'dropped: a signal has killed the writer'
    actor_start B setsid
    for actor in A B; do
        $actor open 3 "$T/f" wt
        $actor write 3 half
        $actor open 4 "$T/$actor" wc
        $actor write 4 half
    done
    away HUP
    actor_signal A KILL
    back
    actor_signal B KILL
    holds "$T/f" old
    absent "$T/A"
    absent "$T/B"
}

@test "a child that is killed meanwhile takes nothing from the writer" {
    A open 3 "$T/f" wt
    A write 3 new
    actor_fork A B
    away HUP
    actor_signal B KILL
    back
    A close 3
    holds "$T/f" new
}

@test "a later crash does not bring back what was saved and then committed" {
    no_timed_commits
    may_drop
    A open 3 "$T/f" wa
    A write 3 +one
    restart HUP
    A fsync 3
    A write 3 +two
    restart KILL
    A fails ESTALE close 3
    holds "$T/f" old+one
}

end_session() { # while the daemon is away
    local server
    "$QUORUMFS" serve "$DIR" 2>"$S/log" 3>&- &
    server=$!
    wait_until 30 grep -q 'serves dir' "$S/log"
    kill "$server"
    wait "$server"
}

@test "writes under a lock on another file outlast a restart only if that lock does" {
    may_drop
    allow_log 'lock: .* is lost'
    actor_start B setsid
    actor_start C setsid
    A open 9 "$T/lock" wc
    A child flock 9 x
    B open 9 "$MNT/.quorum/locks/job" w
    for actor in A B C; do
        put "$T/$actor" old
        $actor open 3 "$T/$actor" wt
        $actor write 3 one
    done
    restart HUP
    for actor in A B C; do $actor write 3 +two; done
    away HUP
    end_session
    back
    for actor in A B; do
        $actor fails ESTALE close 3
        holds "$T/$actor" old
    done
    C close 3
    holds "$T/C" one+two
}

@test "a lock that is lost in its conversion drops the writes of its job, and no others" {
    may_drop
    allow_log 'lock: .* is lost'
    actor_start B setsid
    for actor in A B; do
        put "$T/$actor" old
        $actor open 9 "$T/lock" +c
        $actor lock 9 r
        $actor open 3 "$T/$actor" wt
        $actor write 3 new
    done
    actor_begin A lockw 9 w
    wait_until 30 grep -q waits "$MNT/.quorum/holders"
    restart HUP
    if linux_is_at_least 6.9; then
        actor_end A ESTALE
        A fails ESTALE close 3
        holds "$T/A" old
    else # the old daemon withdraws the request, so the lock stays
        actor_end A ESHUTDOWN
        A close 3
        holds "$T/A" new
    fi
    B close 3
    holds "$T/B" new
}

@test "the writes of a holder are dropped if its lock has ended meanwhile" {
    may_drop
    local status=0
    allow_log 'lock: a lock on .* is lost'
    holder_starts
    away HUP
    end_session
    back
    wait "$holder" || status=$?
    same "the status of the job" "$status" 1
    if grep -qF "/${T##*/}/log\" by uid 0 pid" "$MNT.log"; then # else it had paused before the restart
        (($(wc -l <"$T/log") < $(wc -l <"$S/written"))) || fail "its last lines were committed"
    fi
}

@test "writes that cannot be saved are logged, and fail the close" {
    needs_failpoints
    may_drop
    QUORUMFS_FAILPOINTS=fs.writers.full=error restart HUP
    A open 3 "$T/f" wt
    A write 3 new
    restart HUP
    expect_log 'uncommitted changes to .* are lost: the member stops'
    A fails ESTALE close 3
    holds "$T/f" old
}

@test "the log says that saved writes are lost if the mount cannot be reused" {
    A open 3 "$T/f" wt
    A write 3 new
    restart HUP -o noexec
    expect_log 'other mount options; its uncommitted writes are lost'
    A fails ENOTCONN close 3
    holds "$T/f" old
    daemon_stop && daemon_start
}

# bats test_tags=slow
@test "the saved writes outlive the way back to the release before, and the way forward" {
    local old
    old=$("$QFS_LIB/release.sh")
    upgrade_from "$old"
    put "$T/f" old
    A open 3 "$T/f" wt
    A write 3 new
    QFS_TEST_FAILPOINTS='' QUORUMFS=$old restart HUP
    restart HUP
    A close 3
    holds "$T/f" new
    end_upgrade
}
