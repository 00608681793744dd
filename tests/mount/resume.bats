#!/usr/bin/env bats
# Locks, leases and streams outlive a restart of their daemon. cluster/resume.bats has the deadlines.
# shellcheck disable=SC2016,SC2153
load ../lib/harness
load ../lib/linger
load ../lib/resume
setup_file() { mount_file && allow_restarts; }
teardown_file() { unmount_file; }
setup() {
    enter_test && cd /
    Q=$MNT/.quorum t=${T#"$MNT/"} LOCKED=l$BATS_TEST_NUMBER started=() kernel=''
    echo old >"$MNT/$LOCKED"
    chmod 666 "$MNT/$LOCKED"
    becomes "locks of earlier cases" 0 n_rows holds
}
teardown() {
    kill "${started[@]}" 2>/dev/null || true
    daemon_alive || back
    [ -z "$kernel" ] || restart HUP
    leave_test
}

as_on_old_kernel() { needs_failpoints && kernel=,fs.kernel.no_resend=error; }
resends() { [ -z "$kernel" ] && linux_is_at_least 6.9; }
crash_at() { QUORUMFS_FAILPOINTS=fs.$1=crash$kernel restart HUP; }
comes_back() { daemon_gone 137 && back && has_recovered; }

# call_ends ACTOR POINT: a call that the crash has met is repeated, or else it fails.
call_ends() {
    if resends || [[ $2 == *.answered ]]; then actor_end "$1"; else actor_end "$1" ECONNABORTED; fi
}

# ---- Locks that are held ----

@test "each kind of lock keeps its holder, value and fencing token over restarts and crashes" {
    local before signal
    each_kind A starts_holding
    A_open write 3 value
    A_open open 4 "$Q/locks/$LOCKED" w
    A_fcntl lock 3 u 10 10
    before=$(rows holds)
    for signal in HUP KILL KILL; do
        away $signal
        each_kind A has_lock
        back
        has_recovered
        same "the locks after SIG$signal" "$(rows holds)" "$before"
    done
    each_kind A has_lock
    holds "$Q/locks/$LOCKED" value
    A_open close 4
    A_open write 3 next
    A_flock write 3 new
    each_kind B starts_waiting
    becomes waiters 4 n_rows waits
    each_kind A closes
    each_kind B gets_lock
    holds "$MNT/$LOCKED" 'new\n'
}

is_killed() { actor_signal "$1" KILL; }

@test "a holder that dies in the gap frees its lock, also if a child has the descriptor of an fcntl lock" {
    each_kind A starts_holding
    actor_fork A_fcntl child
    away KILL
    each_kind A is_killed
    back
    becomes locks 0 n_rows holds
}

@test "a holder whose writes a restart has dropped is ESTALE, and keeps its lock until it unlocks" {
    allow_log 'dropped: the member has restarted'
    starts_holding A flock
    A write 3 half
    restart KILL
    restart KILL
    has_recovered
    A fails ESTALE write 3 rest
    same locks "$(n_rows holds)" 1
    A fails ESTALE flock 3 u
    becomes locks 0 n_rows holds
}

@test "a range that waits for its conversion at a crash is lost, and the keeper says so" {
    local name
    for name in A B; do
        actor_start $name setsid
        lock_open $name fcntl
        $name lock 3 r
    done
    actor_fork A child
    actor_begin A lockw 3 w
    becomes waiters 1 n_rows waits
    away KILL
    has_lost child
    has_lock B
    back
    has_recovered
    if resends; then actor_end A ESTALE; else actor_end A ECONNABORTED; fi
    B lock 3 w
}

@test "holders are told before serve ends their session" {
    each_kind A starts_holding
    away HUP
    "$QUORUMFS" serve "$DIR" 2>"$S/log" 3>&- &
    started=($!)
    wait_until 30 grep -q 'serves dir' "$S/log"
    has_lost A_open
    kill "${started[0]}"
    wait "${started[0]}"
    allow_log 'lock: a lock on .* is lost'
    back
    has_recovered
    each_kind A has_lost
    A_flock fails ESTALE write 3 late
    A_flock open 4 "$MNT/$LOCKED" wa
    A_flock fails ESTALE write 4 late
    holds "$MNT/$LOCKED" 'old\n'
    each_kind B starts_holding
}

# bats test_tags=slow
@test "locks outlive the way back to the release before, and the way forward" {
    local old
    old=$("$QFS_LIB/release.sh")
    upgrade_from "$old"
    echo old >"$MNT/$LOCKED"
    each_kind A starts_holding
    QFS_FAILPOINTS=0 QUORUMFS=$old restart HUP
    each_kind A has_lock
    restart HUP
    each_kind A has_lock
    restart KILL
    each_kind A has_lock
    end_upgrade
}

crashes_in_grants() {
    local kind point
    needs_failpoints
    actor_start A
    for point in {flock,fcntl,named}:lock.{unnoted,noted,answered} open:open.{unnoted,noted,answered}; do
        echo "$point"
        kind=${point%:*}
        crash_at "${point#*:}"
        lock_open A "$kind"
        lock_begin A "$kind"
        comes_back
        call_ends A "$point"
        if [ "$(said)" = ECONNABORTED ]; then
            [[ $point == *:lock.noted ]] || same "locks of a failed call" "$(n_rows holds)" 0
            lock_begin A "$kind" && actor_end A
        fi
        has_lock A
        same locks "$(n_rows holds)" 1
        A close 3
        becomes locks 0 n_rows holds
    done
}

crashes_in_unlocks() {
    local kind point
    needs_failpoints
    actor_start A
    for point in {flock,fcntl,named}:unlock.{unnoted,noted,applied,answered}; do
        echo "$point"
        kind=${point%:*}
        lock_take A "$kind"
        crash_at "${point#*:}"
        if [ "$kind" = fcntl ]; then actor_begin A lock 3 u 10 0; else actor_begin A flock 3 u; fi
        comes_back
        call_ends A "$point"
        if ! resends && [[ $point == *.unnoted ]]; then
            same "locks after a failed unlock" "$(n_rows holds)" 1
        elif [ "$kind" = fcntl ]; then
            same "what is left of the range" "$(rows holds | cut -f5)" 0-9
        else
            same locks "$(n_rows holds)" 0
        fi
        A close 3
        becomes locks 0 n_rows holds
    done
}

crashes_in_closes() {
    local point
    needs_failpoints
    actor_start A
    for point in {flock,named,open}:release.{unnoted,noted}; do
        echo "$point"
        lock_take A "${point%:*}"
        crash_at "${point#*:}"
        A close 3
        comes_back
        same locks "$(n_rows holds)" 0
    done
}

# bats test_tags=slow
@test "a crash at each step of a grant leaves one holder" { crashes_in_grants; }
# bats test_tags=slow
@test "a crash at each step of an unlock frees exactly its bytes" { crashes_in_unlocks; }
# bats test_tags=slow
@test "a crash at each step of a close leaves no lock" { crashes_in_closes; }
# bats test_tags=slow
@test "the same three hold where the kernel repeats nothing" {
    as_on_old_kernel
    crashes_in_grants
    A _exit
    crashes_in_unlocks
    A _exit
    crashes_in_closes
}

# ---- Leases ----

n_kept() { sed -n 's/^quorumfs_leases_kept //p' "$Q/metrics"; }

@test "an open alive keeps its lease over restarts, until it is closed" {
    local signal
    x "mkdir $Q/leases/$t && echo 1h >$Q/leases/$t/ttl"
    actor_start A
    A open 3 "$Q/leases/$t/alive" w
    for signal in HUP KILL; do
        restart $signal
        A write 3 x
        same "kept leases" "$(n_kept)" 1
    done
    away KILL
    A close 3
    back
    becomes "kept leases" 0 n_kept
}

# bats test_tags=slow
@test "after a crash in the open of alive, the lease is kept exactly if the open has succeeded" {
    local point
    needs_failpoints
    x "mkdir $Q/leases/$t && echo 1h >$Q/leases/$t/ttl"
    actor_start A
    for point in unnoted:0 noted:0 answered:1; do
        crash_at "open.${point%:*}"
        actor_begin A open 3 "$Q/leases/$t/alive" w
        comes_back
        if [ "${point#*:}" = 1 ]; then actor_end A; else actor_end A ECONNABORTED; fi
        same "kept leases" "$(n_kept)" "${point#*:}"
    done
}

# ---- Calls that wait ----

@test "waiters go on waiting, and one that is killed in the gap ends at once" {
    local signal
    needs_resend
    each_kind A starts_holding
    each_kind B starts_waiting
    each_kind C starts_waiting
    for signal in HUP KILL HUP; do
        becomes waiters 8 n_rows waits
        restart $signal
        has_recovered
    done
    away KILL
    each_kind C is_killed
    back
    has_recovered
    becomes waiters 4 n_rows waits
    each_kind A closes
    each_kind B gets_lock
}

waits_after_truncation() { # as in: exec 9>FILE; flock 9; echo $$ >&9
    local signal name
    needs_resend
    : >"$T/lock"
    for name in A B; do actor_start $name setsid; done
    A open 3 "$T/lock" wct
    A flock 3 x
    [ -z "$1" ] || { A write 3 "$1" && A fsync 3; }
    B open 3 "$T/lock" wct
    actor_begin B flockw 3 x
    has_lock A
    for signal in HUP KILL; do
        becomes waiters 1 n_rows waits
        restart $signal
        has_recovered
    done
    holds "$T/lock" "$1"
    A flock 3 u
    gets_lock B
    B write 3 B
    B close 3
    holds "$T/lock" B
}

@test "a holder and a waiter that have opened an empty lock file with O_TRUNC go on" {
    waits_after_truncation ''
}

@test "so do they if the holder has written into the lock file" {
    waits_after_truncation 'the pid of A'
}

@test "flock(1) goes on waiting for a lock file that its own script has just made" {
    local signal
    needs_resend
    for signal in HUP KILL; do
        mkfifo "$S/$signal"
        flock -F "$T/$signal" cat "$S/$signal" 3>&- &
        started=($!)
        becomes holders 1 n_rows holds
        flock -w 120 "$T/$signal" true 3>&- &
        started+=($!)
        becomes waiters 1 n_rows waits
        restart $signal
        has_recovered
        : >"$S/$signal"
        wait "${started[1]}"
        becomes holders 0 n_rows holds
    done
}

is_shut_down() { actor_end "$1" ESHUTDOWN; }

@test "where the kernel repeats nothing, waiters fail and holders stay" {
    as_on_old_kernel
    QUORUMFS_FAILPOINTS=${kernel#,} restart HUP
    each_kind A starts_holding
    each_kind B starts_waiting
    becomes waiters 4 n_rows waits
    restart HUP
    each_kind B is_shut_down
    each_kind A has_lock
    same waiters "$(n_rows waits)" 0
}

events_after() { within 30 head -"$2" "$Q/since/$1/$t/.events"; } # events_after REVISION COUNT

@test "cat .events loses and doubles nothing over restarts, and crashes at each step of an answer" {
    local before point
    needs_resend
    needs_failpoints
    before=$(rev)
    cat "$Q/since/$before/$t/.events" >"$S/events" 3>&- &
    started=($!)
    mkdir "$T/first"
    wait_until 30 test -s "$S/events"
    for point in unnoted noted answered; do
        crash_at stream.$point
        mkdir "$T/$point" 2>/dev/null 3>&- &
        comes_back
        wait_until 30 grep -q "/$point" "$S/events"
    done
    mkdir "$T/last"
    becomes events "$(events_after "$before" 5)" cat "$S/events"
}

@test "a stream goes on amid a line and a revision, and after its last event was compacted" {
    local before got='' size
    mkdir "$MNT/$t.other"
    before=$(rev)
    actor_start A
    A open 3 "$Q/watch/$t/.events" r
    mkdir "$Q/txn/$t" "$Q/txn/$t/tree/$t/"{a,b,c}
    echo >"$Q/txn/$t/commit"
    rmdir "$Q/txn/$t"
    for size in 5 "$(events_after "$before" 1 | wc -c)" 5 1000; do
        A read 3 "$size"
        got+=$(said)
        restart KILL
    done
    same events "$(printf %b "$got")" "$(events_after "$before" 3)"
    A size 3
    A open 4 "$Q/watch/$t.other/.events" r
    for size in 1 2; do # the second event shows that all streams have passed the first
        before=$(rev)
        mkdir "$MNT/$t.other/$size"
        A read 4 1000
    done
    echo "$before" >"$Q/compact"
    restart HUP
    mkdir "$T/later"
    A read 3 1000
    [[ $(said) == *"$t/later"* ]]
}

@test "a holder's file that was once copied by sendfile stays usable over a clean restart" {
    busybox cat "$MNT/$LOCKED" >/dev/null
    starts_holding A flock
    A write 3 a
    restart HUP
    A write 3 b
    A close 3
    holds "$MNT/$LOCKED" 'abd\n'
}

@test "waiters keep their order over a restart" {
    local kind n
    needs_resend
    for kind in flock open; do
        starts_holding "A$kind" $kind
        for n in 1 2 3 4 5 6; do
            starts_waiting "W$kind$n" $kind
            becomes waiters $n n_rows waits
        done
        rows waits | cut -f9 >"$S/order"
        restart HUP
        has_recovered
        becomes waiters 6 n_rows waits
        same "the order" "$(rows waits | cut -f9)" "$(cat "$S/order")"
        closes "A$kind"
        for n in 1 2 3 4 5 6; do
            gets_lock "W$kind$n"
            closes "W$kind$n"
        done
    done
}
