#!/usr/bin/env bats
# A stop gives no lock a second holder. services/patch_day.bats has real shutdowns.
# shellcheck disable=SC2016,SC2153
load ../lib/harness
load ../lib/cluster
load ../lib/linger
load ../lib/resume
setup_file() { cluster_file 3 && allow_coming_and_going && allow_restarts && hand_over 1; }
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER LOCKED=$T
    mkdir "$S"
    cd "$S" || return 1
    write_on 1 "$LOCKED" old
    becomes "locks of earlier cases" 0 n_rows holds "$M1"
}
teardown() {
    touch "$S/end"
    actors_end
    on 2 daemon_alive || on 2 back
    leave_cluster_test
}

# job TRAP COMMAND...: starts a job below COMMAND, and waits until it runs.
job() {
    "${@:2}" bash -c 'trap "$0" TERM; echo $$ >pid; until [ -e end ]; do sleep 0.1; done' "$1" 3>&- &
    wait_until 30 test -s pid
}

# successor PATH: waits for that lock on member 1, and notes whether the job was still running.
successor() {
    flock "$M1/$1" sh -c 'grep -s "^State:.[RSD]" /proc/$(cat pid)/status; echo next' >>said 3>&- &
    becomes waiters 1 n_rows waits "$M1"
}

@test "a stop keeps the locks of living holders, signals nobody, and withdraws its waiters" {
    each_kind A starts_holding "$M2"
    write_on 1 "$T.other" old
    LOCKED=$T.other each_kind B starts_holding "$M1"
    LOCKED=$T.other each_kind C starts_waiting "$M2"
    becomes waiters 4 n_rows waits "$M1"
    member_end 2
    same locks "$(n_rows holds "$M1")" 8
    same waiters "$(n_rows waits "$M1")" 0
    A_flock open 4 /dev/null r
}

@test "so does umount -f" {
    starts_holding A flock "$M2"
    fails_with busy umount -f "$M2"
    on 2 daemon_gone 0
    same locks "$(n_rows holds "$M1")" 1
}

# bats test_tags=slow
@test "a job of quorumfs lock gets its whole grace before the lock passes on" {
    local options
    for options in '' '--end-holders 0'; do
        rm -f pid said
        job 'sleep 4; echo clean >>said; exit' "$QUORUMFS" lock "$M2/.quorum/locks/$T" --grace 50s --
        successor ".quorum/locks/$T"
        # shellcheck disable=SC2086 # none or two words
        "$QUORUMFS" stop $options "$M2"
        becomes jobs $'clean\nnext' cat said
        on 2 daemon_gone 0
        on 2 back
    done
}

@test "--end-holders signals nothing that the trap of such a job starts" {
    job 'for i in {1..150}; do sleep 2 & pids+=($!); sleep 0.001; done
        for pid in "${pids[@]}"; do wait "$pid" || echo killed; done >said
        echo clean >>said; exit' "$QUORUMFS" lock "$M2/.quorum/locks/$T" --grace 50s --
    same "processes that it ends" "$("$QUORUMFS" stop --end-holders 60s "$M2")" ''
    on 2 daemon_gone 0
    becomes job clean cat said
}

@test "nor does it signal quorumfs lock if that writes into the tree" {
    allow_log 'are dropped: |are lost: '
    job 'echo clean >>said; exit' sh -c 'exec "$@" >"$0"' "$M2/$T.out" \
        "$QUORUMFS" lock "$M2/.quorum/locks/$T" --
    same "processes that it ends" "$("$QUORUMFS" stop --end-holders 60s "$M2")" ''
    on 2 daemon_gone 0
    becomes job clean cat said
}

@test "--end-holders lets a child without the descriptor finish, and spares others" {
    write_on 1 "$T.other" old
    actor_start A
    A open 3 "$M2/$T.other" r
    job 'sleep 1; echo clean >>said; exit' flock -o "$M2/$T"
    successor "$T"
    "$QUORUMFS" stop --end-holders 60s "$M2"
    on 2 daemon_gone 0
    becomes jobs $'clean\nnext' cat said
    A open 4 /dev/null r
}

@test "--end-holders lets no interrupted job publish half a file" {
    local locker script n=0 pids=()
    local scripts=('$L sh gen >$F' '$L sh gen >$F.new' '$L sh gen | sort >$F' '$L sh gen | $QUORUMFS put $F'
        '$L dash -c "trap exit TERM; sh gen >$F"' '$L sh gen >t$N; cp t$N $F')
    allow_log 'are dropped: '
    echo 'echo half; : >begun$N; until [ -e end ]; do sleep 0.1; done' >gen
    mkdir "$M2/$T.d"
    for locker in "flock $M2/$T.@" "$QUORUMFS lock $M2/.quorum/locks/$T.@ --"; do
        for script in "${scripts[@]}"; do
            n=$((n + 1))
            write_on 2 "$T.d/$n" good
            N=$n L=${locker/@/$n} F=$M2/$T.d/$n setsid -w dash -c "$script" 3>&- &
            pids+=($!)
            wait_until 30 test -e "begun$n"
        done
    done
    "$QUORUMFS" stop --end-holders 60s "$M2" 2>said
    on 2 daemon_gone 0
    wait "${pids[@]}" || true
    same "changed files" "$(grep -rL good "$M1/$T.d")" ''
    grep "writes to \"/$T.d/1\" .* are dropped" said
}

@test "--end-holders starts no job that waits on the same machine" {
    local waiter
    job exit "$QUORUMFS" lock "$M2/.quorum/locks/$T" --
    "$QUORUMFS" lock "$M2/.quorum/locks/$T" -- touch begun 3>&- &
    waiter=$!
    becomes waiters 1 n_rows waits "$M1"
    "$QUORUMFS" stop --end-holders 60s "$M2"
    on 2 daemon_gone 0
    kill "$waiter" # it waits for the next daemon
    wait "$waiter" || true
    absent begun
}

# bats test_tags=timed
@test "--end-holders keeps a lock for a grace that is longer than session-ttl" {
    job '' flock "$M2/$T"
    successor "$T"
    "$QUORUMFS" stop --end-holders 25s "$M2"
    on 2 daemon_gone 0
    becomes jobs next cat said
}

@test "--end-holders kills a shell that ignores SIGTERM, and whose flock has long ended" {
    job '' sh -c 'exec 9<"$0" && flock 9 && exec "$@"' "$M2/$T"
    successor "$T"
    "$QUORUMFS" stop --end-holders 200ms "$M2"
    on 2 daemon_gone 0
    becomes jobs next cat said
}

@test "--end-holders spares a process whose open file only has the name of a locked one" {
    mkdir "$M1/$T.d"
    write_on 1 "$T.d/$T" old
    actor_start A
    A open 3 "$M2/$T.d/$T" r
    job exit flock "$M2/$T"
    "$QUORUMFS" stop --end-holders 60s "$M2"
    on 2 daemon_gone 0
    A open 4 /dev/null r
}

@test "--end-holders finds a holder behind a bind mount with another name" {
    touch other
    job exit unshare --mount sh -c 'mount --bind "$0" other && exec 9<other && flock 9 && exec "$@"' "$M2/$T"
    successor "$T"
    [[ $("$QUORUMFS" stop --end-holders 60s "$M2") == *"(pid $(<pid))"* ]]
    on 2 daemon_gone 0
    becomes jobs next cat said
}

@test "--end-holders finds the holders of a named lock and of a deleted file" {
    job exit sh -c 'exec 9>"$0" && exec "$@"' "$M2/.quorum/locks/$T"
    mv pid named
    job exit sh -c 'exec 9<"$0" && flock 9 && rm "$0" && exec "$@"' "$M2/$T"
    "$QUORUMFS" stop --end-holders 60s "$M2" >said
    on 2 daemon_gone 0
    grep -F "(pid $(<named))" said
    grep -F "(pid $(<pid))" said
}

@test "--end-holders refuses a bad time and --keep-mount" {
    fails_with 'for --end-holders' "$QUORUMFS" stop --end-holders soon "$M2"
    fails_with 'exclude each other' "$QUORUMFS" stop --end-holders 1s --keep-mount "$M2"
    on 2 daemon_alive
}

@test "stop names the writes that it drops" {
    actor_start A
    A open 3 "$M2/$T" wt
    A write 3 new
    "$QUORUMFS" stop "$M2" 2>said
    on 2 daemon_gone 0
    grep "uncommitted changes to \"/$T\" .* are lost" said
}

@test "stop ends a mount that waits for its daemon" {
    "$QUORUMFS" stop --keep-mount "$M2"
    on 2 daemon_gone 0
    within 30 "$QUORUMFS" stop "$M2"
    same mounts "$(grep -c " $M2 " /proc/self/mounts)" 0
    holds "$M1/$T" 'old\n'
}

# bats test_tags=timed
@test "the lock that a stop has kept expires" {
    starts_holding A flock "$M2"
    member_end 2
    same locks "$(n_rows holds "$M1")" 1
    within 30 flock "$M1/$T" true
}
