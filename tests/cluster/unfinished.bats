#!/usr/bin/env bats
# Each member knows which files are unfinished, until their writer is done or lost.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/linger
load ../lib/readers
load ../lib/recipes
setup_file() {
    export QUORUMFS_TEST_FIRST_LEVEL=8 QUORUMFS_TEST_MARKER_BYTES=60000 # the log is short
    cluster_file 3 && allow_readers
}
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test
    [[ $BATS_TEST_DESCRIPTION = *'level was raised'* ]] || raise_level
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -p "$S" "$M1/$T" && cd "$S" || return 1
}
teardown() {
    end_all
    leave_cluster_test
}

raise_level() {
    [ "$(said_by 1 level)" = 9 ] || wait_until 60 quorumfs config set level 9 --mount "$M1"
}

# A writer on member 1 makes the file, and keeps it open.
begin_writing() {
    QFS_EXAMPLES=/usr/bin start writer env python3 -c \
        'import signal, sys; f = open(sys.argv[1], "x"); signal.pause()' "$M1/$T/f"
    wait_until 60 test -e "$M2/$T/f"
}

await_writer() { # await_writer [MACHINE]
    start waiter quorumfs wait "$QFS_ROOT/m${1:-2}/$T/f"
    wait_until 60 grep 'waiting for the writer' "$S/waiter.err"
    absent "$S/waiter.exit"
}

# The machine waits for the writer, and knows without the history that the file is new.
knows_writer() { # knows_writer MACHINE
    await_writer "$1"
    quorumfs compact "$(on 1 rev)" --mount "$M1"
    quorumfs follow "$QFS_ROOT/m$1/$T" copy --once --timeout 1s
    absent copy/f
    end writer
    exits waiter 0
}

# The stop leaves no entry that the next start would apply again.
restart_member() { member_end "$1" && members_start "$1"; }

@test "a file that was unfinished before the level was raised stays so over a restart" {
    begin_writing
    raise_level
    restart_member 2
    knows_writer 2
}

@test "a file stays unfinished over a restart and a crash of the member that watches it" {
    begin_writing
    restart_member 2
    member_kill 2
    members_start 2
    knows_writer 2
}

@test "a new machine knows which files are unfinished" {
    begin_writing
    readers_add r1
    knows_writer r1
    readers_end r1
}

@test "a file is still finished after a restart, if its writer's end has made no revision" {
    begin_writing
    end writer
    quorumfs wait "$M2/$T/f"
    restart_member 2
    quorumfs wait "$M2/$T/f" --timeout 10s
}

@test "watch --since skips the old parts of a finished file, also after a restart" {
    local before
    before=$(on 1 rev)
    begin_writing
    echo whole >"$M3/$T/f"
    end writer
    restart_member 2
    echo 1 >"$M1/$T/last"
    resumes_with 2 "$before" 'put f put last'
}

watch_closes() { # on member 2
    QFS_EXAMPLES=/usr/bin start events inotifywait -m --format '%f %e' "$M2/$T"
    wait_until 60 grep 'Watches established' "$S/events.err"
}

@test "a member that catches up by a copy of the database tells inotify of no close" {
    needs_failpoints
    hand_over 1
    watch_closes
    on 2 away HUP
    QFS_EXAMPLES=/usr/bin start writer env bash -c 'exec >>"$0"; echo half; exec sleep inf' "$M1/$T/f"
    wait_until 60 file_is 3 "$T/f" half
    for i in {1..60}; do head -c 100K /dev/urandom >"$M1/$T.large$i"; done # more than the log keeps
    on 2 back
    wait_until 10 grep 'is installed' "$QFS_ROOT/m2.log"
    mkdir "$M1/$T/mark"
    wait_until 60 grep '^mark CREATE' "$S/events.out"
    same closes "$(grep -c '^f CLOSE_WRITE' "$S/events.out")" 0
    knows_writer 2
    wait_until 60 grep '^f CLOSE_WRITE' "$S/events.out"
}

@test "no file is unfinished in a restored cluster, which has none of the writers" {
    begin_writing
    quorumfs backup "$S/backup.db" --mount "$M2"
    quorumfs restore "$S/backup.db" "$QFS_ROOT/d9" 2>warnings
    same warnings "$(grep -o '"[^"]*" was being written' warnings)" "\"$T/f\" was being written"
    members_start 9
    quorumfs wait "$QFS_ROOT/m9/$T/f" --timeout 10s
    member_stop 9
}

# resumes_with MEMBER REVISION EVENTS
resumes_with() {
    rm -f "$S/watch.out"
    start watch quorumfs watch "$QFS_ROOT/m$1/$T" --since "$2"
    becomes events "$3" eval "cut -d ' ' -f 2- '$S/watch.out' | sed 's,$T/,,' | xargs"
    end watch
}

@test "watch --since gets a file that was held back, also after a stop or a crash of its member" {
    local held later
    begin_writing
    echo 1 >"$M1/$T/passed"
    held=$(on 1 rev)
    await_writer
    wait_until 60 test -e "$M3/$T/passed"
    member_kill 3
    end writer
    exits waiter 0
    echo 1 >"$M1/$T/next"
    later=$(on 1 rev)
    echo 1 >"$M1/$T/last"
    member_end 2
    members_start 2 3
    resumes_with 2 "$held" 'put f put next put last'
    resumes_with 3 "$held" 'put f put next put last'
    resumes_with 2 "$later" 'put last'
}

@test "a file is finished when its writer's daemon has crashed" {
    begin_writing
    restart_member 2
    watch_closes
    await_writer
    member_kill 1
    end writer
    members_start 1
    exits waiter 0
    wait_until 10 grep '^f CLOSE_WRITE' "$S/events.out"
}
