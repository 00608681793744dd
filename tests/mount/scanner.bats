#!/usr/bin/env bats
# New files under a virus scanner that blocks open(2) until it has looked at the file.
# shellcheck disable=SC2016
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }

setup() {
    enter_test
    setsid python3 -B "$BATS_TEST_DIRNAME/scanner.py" "$T" "$S" 3>&- &
    scanner=$!
    wait_until 30 test -e "$S/ready"
}

teardown() {
    local status=0
    kill "$scanner" || status=1 # a scanner that has failed lets every open pass
    leave_test
    return $status
}

create_in_background() {
    within 30 sh -c 'echo v >new' 3>&- &
    maker=$!
}

@test "a new file is one revision, and is private again after its scan" {
    local before
    before=$(rev)
    within 30 sh -c 'echo v >new'
    same revisions $(($(rev) - before)) 1
    holds new 'v\n'
    within 30 flock lock true
    within 30 sqlite3 db 'create table t(x)'
    actor_start A
    A open 3 private wc
    others_miss private
    A close 3
}

@test "a file that the scanner refuses is not made" {
    fails_with 'not permitted' within 30 sh -c 'echo v >virus'
    wait_until 10 absent virus
}

# bats test_tags=timed
@test "somebody looks for the name before the scanner has opened the file" {
    touch "$S/hold-open"
    create_in_background
    wait_until 10 test -e "$S/asked"
    setsid test -e new 3>&- &
    waits $!
    rm "$S/hold-open"
    wait "$maker"
    holds new 'v\n'
}

@test "without a scanner, a new file stays private although another session opens it" {
    mkdir unscanned
    within 30 python3 -c '
import os, subprocess
fd = os.open("unscanned/new", os.O_WRONLY | os.O_CREAT)
script = f"exec 9</proc/{os.getpid()}/fd/{fd} && test ! -e unscanned/new"
subprocess.run(["orphan", "sh", "-c", script], check=True)'
}

@test "without a scanner, whoever polls for new files never finds one empty" {
    mkdir unscanned
    within 120 python3 -c '
import os, pathlib
names = [pathlib.Path(f"unscanned/{n}") for n in range(100)]
if os.fork():
    for name in names:
        while not name.exists():
            pass
        assert name.read_text() == "v"
    assert os.wait()[1] == 0
else:
    os.setsid()
    for name in names:
        name.write_text("v")'
}

@test "a transaction takes the name during the scan" {
    local txn=$MNT/.quorum/txn/t
    mkdir "$txn"
    echo other >"$txn/tree/${T##*/}/new"
    touch "$S/hold-stat"
    create_in_background
    wait_until 10 test -e "$S/opened"
    echo >"$txn/commit"
    rm "$S/hold-stat"
    wait "$maker"
    holds new 'v\n'
    rmdir "$txn"
}
