#!/usr/bin/env bats
# A member or a reader restarts below a mount that stays, while others change the tree.
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/linger
setup_file() { cluster_file 3 && allow_readers && allow_restarts && readers_add r1; }
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER W=$M1/$T started=()
    mkdir "$S" "$W"
}
teardown() {
    local id place
    actors_end
    kill "${started[@]}" 2>/dev/null || true
    for id in 2 r1; do on $id daemon_alive || on $id back; done
    for place in "$S/dir" "$S/file"; do ! mounted "$place" || umount -l "$place"; done
    leave_cluster_test
}

use_the_tree() { # use_the_tree DIRECTORY
    mkdir "$S/dir"
    touch "$S/file"
    mount --bind "$1" "$S/dir"
    mount --bind "$1/conf/bound" "$S/file"
    actor_start A
    A open 3 "$1/put" r
    A read 3 1
    A open 4 "$1/log" wa
    A open 5 "$1/mapped" r
    A mmap 5 0 p 4
    A mread 0 0 3
    watch "$S/events" -m -e close_write,create,delete,move,attrib --format '%e %f' "$S/dir"
    watch "$S/lock" -e modify "$1/../.quorum/locks/$T"
}

change_the_tree() {
    echo new >"$W/put"
    echo new >"$W/mapped"
    mkdir "$W/made"
    rm "$W/gone"
    mv "$W/from" "$W/to"
    chmod 600 "$W/to"
    mkdir "$M1/.quorum/txn/$T"
    rm "$M1/.quorum/txn/$T/tree/$T/conf/bound"
    echo new >"$M1/.quorum/txn/$T/tree/$T/conf/bound"
    echo >"$M1/.quorum/txn/$T/commit"
    rmdir "$M1/.quorum/txn/$T"
    flock "$M1/.quorum/locks/$T" true
}

mapped() { A mread 0 0 3 && said; }

all_goes_on() { # all_goes_on MEMBER SIGNAL
    local name event
    mkdir "$W/conf"
    for name in put log mapped gone from conf/bound; do echo old >"$W/$name"; done
    caught_up "$1"
    use_the_tree "$QFS_ROOT/m$1/$T"
    on "$1" away "$2"
    change_the_tree
    on "$1" back
    for event in 'CLOSE_WRITE,CLOSE put' 'CREATE,ISDIR made' 'DELETE gone' 'MOVED_FROM from' \
        'MOVED_TO to' 'ATTRIB to'; do
        wait_until 10 grep -qx "$event" "$S/events"
    done
    wait_until 10 test -s "$S/lock"
    holds "$S/dir/put" 'new\n'
    becomes "the bound file" new cat "$S/file"
    becomes "the mapping" new mapped
    A read 3 2
    same "the rest of the version that was begun" "$(said)" ld
    A write 4 more
    A close 4
    holds "$W/log" 'old\nmore'
}

@test "bind mounts, open files, mappings and watchers go on after the crash of a member" { all_goes_on 2 KILL; }
@test "and after the restart of a reader" { all_goes_on r1 HUP; }
# bats test_tags=slow
@test "and after the restart of a member" { all_goes_on 2 HUP; }
# bats test_tags=slow
@test "and after the crash of a reader" { all_goes_on r1 KILL; }

# bats test_tags=slow
@test "a program runs on while it is replaced, and a compacted version is ESTALE" {
    local program
    cp /bin/dash "$W/program"
    echo old >"$W/f"
    mkfifo "$S/go"
    "$M2/$T/program" -c "echo >$S/runs; read x <$S/go; printf '%x\n' \$((6 * 7))" >"$S/out" 3>&- &
    program=$!
    wait_until 10 test -e "$S/runs"
    on 2 away KILL
    cp /bin/echo "$W/program"
    on 2 back
    same "the new program" "$("$M2/$T/program" new)" new
    echo >"$S/go"
    wait $program
    holds "$S/out" '2a\n'
    actor_start A
    A open 3 "$M2/$T/f" r
    A read 3 4
    echo longer >"$W/f"
    cat "$M2/.quorum/revision" >"$M2/.quorum/compact"
    on 2 restart HUP
    A fails ESTALE read 3 2
}

# bats test_tags=slow
@test "the unlink of a worker that outlives its daemon removes nothing" {
    needs_failpoints
    local worker helpers
    echo old >"$W/f"
    on 2 away HUP
    QUORUMFS_FAILPOINTS=helper.survives=error,replayer.call=hold:$S/hold on 2 back
    holds "$M2/$T/f" 'old\n'
    touch "$S/hold"
    rm "$W/f"
    echo new >"$W/f"
    helpers=$(pgrep -P "$(on 2 daemon_pid)" qfs-helpers)
    wait_until 10 is_held "$helpers"
    on 2 restart KILL
    rm "$S/hold"
    wait_until 10 has_ended "$worker"
    holds "$W/f" 'new\n'
}

is_held() { # is_held SUPERVISOR: sets `worker` to the one that sleeps in its failpoint
    for worker in $(pgrep -P "$1"); do
        ! grep -qs nanosleep "/proc/$worker/wchan" "/proc/$worker/stack" || return 0
    done
    return 1
}

has_progressed() { (($(stat -c %s "$S/progress") >= $1)); }

storm() { # storm MEMBER SIGNAL
    local load
    : >"$S/progress"
    caught_up "$1"
    watch "$S/events" -m -e create --format %f "$QFS_ROOT/m$1/$T"
    python3 -B "$BATS_TEST_DIRNAME/restarts.py" "$QFS_ROOT/m$1/$T" "$W" "$S" "$2" >"$S/result" 3>&- &
    load=$!
    started+=("$load")
    for _ in $(seq "${QFS_ROUNDS:-20}"); do
        wait_until 30 has_progressed $(($(stat -c %s "$S/progress") + 20))
        on "$1" restart "$2"
    done
    touch "$S/stop"
    wait $load || fail "$(cat "$S/result")"
    cat "$S/result" >&3
    becomes "names without an event" "" bash -c "ls $W | grep ^far | grep -vxFf $S/events"
}

# bats test_tags=timed
@test "no call fails in a storm of clean restarts of a member" { storm 2 HUP; }
# bats test_tags=timed
@test "nor of a reader" { storm r1 HUP; }
# bats test_tags=timed
@test "nothing is lost or torn in a storm of crashes" { storm 2 KILL; }
