#!/usr/bin/env bats
# The rules by which the kernel keeps names and attributes (fs/mount/fresh/README.md). Here its timeouts
# are 20 s, so no result depends on time. warm.bats has the real ones.
# shellcheck disable=SC2030,SC2031
load ../lib/harness
load ../lib/cluster
load ../lib/readers
setup_file() { cluster_file 1 && allow_readers && readers_add r1; }
teardown_file() { readers_end && cluster_file_end; }
setup() {
    needs_failpoints
    enter_cluster_test
    R=$QFS_ROOT/mr1
}
teardown() {
    rm -f "$QFS_ROOT"/hold.*
    leave_cluster_test
}

# anew [FAILPOINTS]: starts the reader again.
anew() {
    local points=fs.keep.long=error,store.apply=hold:$QFS_ROOT/hold.apply
    readers_end r1
    QUORUMFS_READS=local QUORUMFS_FAILPOINTS=$points${1:+,$1} readers_start r1
    caught_up r1
}

python() { PYTHONPATH=$BATS_TEST_DIRNAME within 60 python3 -B "$@"; }
old_answers() { python -m warm "$M1" "$R" "$T$1" --reader "${@:2}" || echo failed; }
warm() { python -c "from warm import *; warm_up(Path('$R'), Path('$R/$1'))"; }
size_is() { same size "$(stat -c %s "$R/$1")" "$2"; }
has_heard() { (($(said_by r1 commit) >= $(said_by 1 commit))); }

costs() { # costs MOUNT DIRECTORY JOB MOST
    local count
    count=$(python -m counts "$1" "$1/$2" "$3")
    awk -v most="$4" '{ exit $2 > most }' <<<"$count" || fail "$1: $count requests, more than $4"
}

@test "no change is hidden by what the kernel keeps, also while the replayer is slow" {
    anew replayer.call=stall:20
    same "old answers" "$(old_answers a)" ""
}

# bats test_tags=slow
@test "a file in use costs few requests, on a reader and with reads = cached" {
    needs_linux 5.16 "close without a request"
    local mount deep=$T/a/b/c
    mkdir -p "$QFS_ROOT/$deep"
    touch -d yesterday "$QFS_ROOT/$deep"/{f,{1..200}}
    "$QUORUMFS" publish "$QFS_ROOT/$T" "$M1/$T"
    export GIT_DIR=$QFS_ROOT/git GIT_WORK_TREE=.
    (cd "$M1/$deep" && git init -q && git add .)
    member_stop 1
    export QUORUMFS_INOTIFY=no # how often IN_MODIFY follows a put depends on time
    QUORUMFS_READS=cached QUORUMFS_FAILPOINTS=fs.keep.long=error members_start 1
    anew
    for mount in "$R" "$M1"; do
        costs "$mount" "$deep" stat 0.1
        costs "$mount" "$deep" missing 0.1
        costs "$mount" "$deep" read 3.2
        costs "$mount" "$deep" ls 2.2
        costs "$mount" "$deep" git 1.3
        costs "$mount" "$deep" put 7.5 # O_TRUNC is a request of its own
    done
    member_stop 1
    members_start 1
}

@test "a write by a kept name goes to the file that has this name now" {
    local writer
    write_on 1 "$T" old
    write_on 1 "$T.new" new
    anew "fs.barrier.hold=while:$QFS_ROOT/hold.barrier"
    warm "$T"
    touch "$QFS_ROOT/hold.barrier"
    echo more >>"$R/$T" 3>&- &
    writer=$!
    waits $writer
    mv "$M1/$T.new" "$M1/$T"
    rm "$QFS_ROOT/hold.barrier"
    wait $writer
    holds "$M1/$T" 'new\nmore\n'
}

@test "with inotify = no, watchers hear of names and not of contents" {
    local started=()
    mkdir "$M1/$T"
    write_on 1 "$T/f" old
    QUORUMFS_INOTIFY=no anew
    watch "$QFS_ROOT/events" -e modify,attrib,close_write,create --format '%e %f' "$R/$T"
    warm "$T/f"
    write_on 1 "$T/f" longer
    chmod 600 "$M1/$T/f"
    mkdir "$M1/$T/d"
    wait "${started[0]}"
    holds "$QFS_ROOT/events" 'CREATE,ISDIR d\n'
    size_is "$T/f" 7
}

# Each scene takes a name and the size that it has to see.

asked_before_it_is_applied() {
    write_on 1 "$1" old
    caught_up r1
    touch "$QFS_ROOT/hold.apply"
    write_on 1 "$1" longer
    wait_until 10 has_heard
    size_is "$1" 4
    rm "$QFS_ROOT/hold.apply"
    caught_up r1
    size_is "$1" "$2"
}

asked_beside_a_writer() {
    write_on 1 "$1" old
    caught_up r1
    same size "$(python -c "
import os, subprocess
fd = os.open('$R/$1', os.O_WRONLY)
os.write(fd, b'longer\n')
subprocess.run(['orphan', 'test', '-e', '$R/$1'], check=True)
print(os.fstat(fd).st_size)")" "$2"
}

too_large_to_look_into() {
    write_on 1 "$1" old
    caught_up r1
    warm "$1"
    head -c 300000 /dev/zero | tr '\0' x >"$M1/$1"
    caught_up r1
    size_is "$1" "$2"
}

@test "nothing is kept that is about to change, or that depends on the caller" {
    QUORUMFS_INOTIFY=no anew
    asked_before_it_is_applied "$T.a" 7
    asked_beside_a_writer "$T.b" 7
    too_large_to_look_into "$T.c" 300000
}

# bats test_tags=slow
@test "without each rule an answer is old" {
    export QUORUMFS_INOTIFY=no
    anew fs.keep.untouched=error
    asked_before_it_is_applied "$T.a" 4
    anew fs.keep.plain=error
    asked_beside_a_writer "$T.b" 4
    anew fs.keep.all=error
    too_large_to_look_into "$T.c" 4
    anew fs.keep.drop=error
    same "without drops" "$(old_answers d)" "chmod rewrite"
    anew fs.keep.fence=error,replayer.call=stall:300
    # In one round, the test itself may stand still for longer than the replayer.
    [[ $(old_answers e --rounds 3) == *remove* ]] || fail "no old name without fences"
}

# bats test_tags=timed
@test "nothing is kept beyond the bound of a reader" {
    write_on 1 "$T" old
    readers_end r1
    QUORUMFS_OFFLINE_READS=fail QUORUMFS_TIMEOUT=1s QUORUMFS_FAILPOINTS=fs.keep.long=error,fs.keep.bound=while:$QFS_ROOT/hold.bound readers_start r1
    warm "$T"
    member_pause 1
    wait_until 10 fails_with "timed out" ls "$R/"
    fails_with "timed out" stat "$R/$T"
    member_resume 1
    wait_until 30 caught_up r1
    touch "$QFS_ROOT/hold.bound"
    warm "$T"
    member_pause 1
    wait_until 10 fails_with "timed out" ls "$R/"
    size_is "$T" 4 # without the rule
}
