#!/usr/bin/env bats
# Each member knows which files are unfinished, until their writer is done or lost.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/recipes
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -p "$S" "$M1/$T" && cd "$S" || return 1
}
teardown() {
    end_all
    leave_cluster_test
}

# A writer on member 1 makes the file, and keeps it open.
begin_writing() {
    QFS_EXAMPLES=/usr/bin start writer env python3 -c \
        'import signal, sys; f = open(sys.argv[1], "x"); signal.pause()' "$M1/$T/f"
    wait_until 60 test -e "$M2/$T/f"
}

await_writer() {
    start waiter quorumfs wait "$M2/$T/f"
    wait_until 60 grep 'waiting for the writer' "$S/waiter.err"
    absent "$S/waiter.exit"
}

@test "a file stays unfinished over a restart of the member that watches it" {
    begin_writing
    member_end 2
    members_start 2
    await_writer
    quorumfs compact "$(on 1 rev)" --mount "$M1"
    quorumfs follow "$M2/$T" copy --once --timeout 1s # it still knows that the file is new
    absent copy/f
    end writer
    exits waiter 0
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
    await_writer
    member_kill 1
    end writer
    members_start 1
    exits waiter 0
}
