#!/usr/bin/env bats
# A request of .quorum/request is whole or absent whatever happens, and holds up nobody else.
# shellcheck disable=SC2016,SC2030,SC2031,SC2034,SC2153,SC2154
load ../lib/harness
load ../lib/commands
load ../lib/linger
setup_file() { root_file && install "$QUORUMFS" "$QFS_ROOT/program"; }
teardown_file() { nothing_left; }
setup() {
    needs_failpoints
    S=$QFS_ROOT/s$BATS_TEST_NUMBER DIR=$QFS_ROOT/data$BATS_TEST_NUMBER MNT=$QFS_ROOT/mnt$BATS_TEST_NUMBER
    mkdir -p "$S/src"
    for n in 1 2 3; do head -c 200000 /dev/urandom >"$S/src/$n"; done # it is sent in parts
    cd "$S" || return
    jobs=()
}
teardown() {
    rm -f "$S/hold"
    [ ${#jobs[@]} = 0 ] || { kill "${jobs[@]}"; wait "${jobs[@]}"; } 2>/dev/null || true
    ! mounted || daemon_stop
    log_check
}

# holding FAILPOINT: starts a daemon that stands still there while the file `hold` exists.
holding() {
    export QUORUMFS_FAILPOINTS="$1=hold:$S/hold"
    daemon_start && chmod 777 "$MNT"
    unset QUORUMFS_FAILPOINTS
}

start() { # start ARGUMENT...: the program in the background
    "$QUORUMFS" "$@" >>"$S/said" 2>&1 3>&- </dev/null &
    jobs+=("$!")
}

all_succeed() {
    for job in "${jobs[@]}"; do wait "$job" || fail "$(cat "$S/said")"; done
    jobs=()
}

# A put with a TTL has its lease just before it is held.
n_leases() { find "$MNT/.quorum/leases" -mindepth 1 -maxdepth 1 | wc -l; }
is_held() { grep -qs nanosleep "/proc/$(daemon_pid)/task"/*/wchan && waits "${jobs[0]}"; }
is_whole_or_absent() { [ ! -e "$MNT/app" ] || diff -r "$S/src" "$MNT/app"; }

@test "new names in one directory do not conflict" {
    holding change.hold
    touch hold
    start put "$MNT/new" v --ttl 1h
    becomes leases 1 n_leases
    lease=$(ls "$MNT/.quorum/leases")
    touch "$MNT/other"
    rm hold
    all_succeed
    same "the lease of the first try" "$(fact "$MNT/new" lease)" "$lease"
}

@test "one user's requests take neither all threads nor those of the mount" {
    holding change.hold
    touch hold
    for n in {1..40}; do start put "$MNT/$n" v --ttl 1h; done
    becomes "requests that run" 8 n_leases
    within 30 ls "$MNT/.quorum/history" "$MNT/.quorum/at/1/"
    as_user publish -n "$S/src" "$MNT/app"
    same "requests that run" "$(n_leases)" 8
    rm hold
    all_succeed
    same files "$(find "$MNT" -type f | wc -l)" 40
}

@test "one user's requests do not take all memory, and a command awaits its turn" {
    QUORUMFS_FAILPOINTS=fs.request.few=error daemon_start
    chmod 777 "$MNT"
    mkfifo input
    python3 "$BATS_TEST_DIRNAME/request.py" "$MNT/.quorum/request" hoard <input >refusal 3>&- &
    jobs+=("$!")
    exec 7>input
    becomes refusal EAGAIN cat refusal
    as_user put "$MNT/theirs" v
    start put "$MNT/ours" v 7>&-
    exec 7>&-
    all_succeed
    holds "$MNT/ours" v
}

@test "the request of a killed command is given up" {
    holding change.hold
    touch hold
    start put "$MNT/late" v --ttl 1h
    becomes leases 1 n_leases
    kill -9 "${jobs[0]}"
    wait "${jobs[0]}" || true
    same "leases, asked after its file was closed" "$(n_leases)" 1
    rm hold
    wait_until 30 eval '[ -e "$MNT/late" ] || [ "$(n_leases)" = 0 ]'
    absent "$MNT/late"
}

@test "a command that is killed in its commit leaves all or nothing" {
    holding replica.store
    quorumfs put "$MNT/first" v
    touch hold
    start publish src "$MNT/app"
    wait_until 30 is_held
    kill -9 "${jobs[0]}"
    wait "${jobs[0]}" || true
    rm hold
    quorumfs publish src "$MNT/next"
    is_whole_or_absent
}

@test "a restart of the daemon in a request makes the change once" {
    allow_restarts
    holding change.hold
    for signal in HUP KILL; do
        before=$(rev)
        touch hold
        start publish src "$MNT/$signal"
        wait_until 30 is_held
        kill "-$signal" "$(daemon_pid)"
        rm hold
        wait_until 30 test -s "$MNT.exit"
        QUORUMFS_FAILPOINTS="change.hold=hold:$S/hold" back
        all_succeed
        diff -r src "$MNT/$signal"
        same revisions "$(rev)" $((before + 1))
    done
}

@test "a command whose answer was lost finds its commit, and does not repeat it" {
    allow_restarts
    holding change.done
    touch hold
    start put "$MNT/once" v --if-revision 0
    wait_until 30 test -e "$MNT/once"
    restart KILL
    all_succeed
    same "what it says" "$(<said)" "revision $(fact "$MNT/once" mod_revision)"
    same version "$(fact "$MNT/once" version)" 1
}

# bats test_tags=slow
@test "with a held store a command ends, and says that its change may have been made" {
    allow_log 'timed out|committed changes do not reach the database'
    holding replica.store
    quorumfs put "$MNT/first" v
    QUORUMFS_TIMEOUT=2s QUORUMFS_FAILPOINTS="replica.store=hold:$S/hold" restart HUP
    wait_until 60 quorumfs put "$MNT/first" v
    touch hold
    ends_with 1 'either completely or not at all' within 60 "$QUORUMFS" publish src "$MNT/app"
    rm hold
    wait_until 60 quorumfs put "$MNT/next" v
    is_whole_or_absent
}

# By then the caller's lock may have passed on, and the next holder may have written.
# bats test_tags=slow
@test "a change that has timed out is not sent again" {
    allow_log 'timed out|committed changes do not reach the database'
    QUORUMFS_TIMEOUT=2s holding change.done
    wait_until 60 quorumfs put "$MNT/f" 1
    touch hold
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 within 60 strace -o calls -s 200 -e trace=write \
        "$QUORUMFS" put "$MNT/f" the-new-value || true
    rm hold
    same "the requests with the value" "$(grep -c the-new-value calls)" 1
}

# bats test_tags=slow
@test "the daemons of 0.11.0 and of this release serve each other's commands" {
    local old
    old=$("$QFS_LIB/release.sh") || skip "the history of the repository is not here"
    QUORUMFS=$old QFS_FAILPOINTS=0 daemon_start
    quorumfs put "$MNT/f" v
    quorumfs publish src "$MNT/gone"
    quorumfs rm -r "$MNT/gone"
    absent "$MNT/gone"
    holds "$MNT/f" v
    "$old" publish src "$MNT/app"
    restart HUP
    quorumfs put "$MNT/f" new
    "$old" put "$MNT/f" old --ttl 1h
    "$old" rm -r "$MNT/app"
    "$old" rollback -n "$MNT/app"
    "$old" rollback "$MNT/app"
    diff -r src "$MNT/app"
    holds "$MNT/f" old
}
