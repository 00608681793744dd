#!/usr/bin/env bats
# Descriptors that stay open while other members change the file, and former holders of its lock.
# shellcheck disable=SC2016 # texts for other shells
load ../lib/harness
load ../lib/cluster
setup_file() {
    PATIENT+=(--session-ttl 10s) # for the first test
    cluster_file 3
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() {
    actors_end
    leave_cluster_test
}

@test "the command of flock(1) cannot overwrite the file after its lock is lost, not by a command, sed -i or rm" {
    local away near holder
    near=$(wait_leader)
    away=$(others "$near" | head -1)
    allow_log 'lock: a lock on .* is lost'
    write_on "$away" "$T" 0
    mkfifo "$QFS_ROOT/go-on"
    flock "$QFS_ROOT/m$away/$T" sh -c 'v=$(cat "$0"); touch "$1.waits"; read -r x <"$1"
        echo -n lost | "$QUORUMFS" put "$0.log" >/dev/null
        echo 1 | "$QUORUMFS" put "$0" >"$1.put" 2>&1; echo "status $?" >>"$1.put"
        sed -i s/5/1/ "$0" 2>>"$1.put"; rm -f "$0" 2>>"$1.put"; mv "$0" "$0.moved" 2>>"$1.put"
        for command in "publish $1.put $0" "rollback $0" "rm $0"; do "$QUORUMFS" $command; done 2>"$1.others"
        echo $((v + 1)) >"$0"' "$QFS_ROOT/m$away/$T" "$QFS_ROOT/go-on" 3>&- &
    holder=$!
    wait_until 10 test -e "$QFS_ROOT/go-on.waits"
    member_pause "$away"
    within 60 flock "$QFS_ROOT/m$near/$T" sh -c 'echo 5 >"$0"' "$QFS_ROOT/m$near/$T"
    member_resume "$away"
    wait_until 30 accepts_names "$away"
    echo >"$QFS_ROOT/go-on"
    ! wait "$holder" || fail "the former holder was told that it has written"
    everywhere "$T" 5
    grep -F "nothing was changed: \"$T\": your lock on it is lost" "$QFS_ROOT/go-on.put"
    grep -x 'status 1' "$QFS_ROOT/go-on.put"
    same 'refusals of sed, rm and mv' "$(grep -c 'Stale file handle' "$QFS_ROOT/go-on.put")" 3
    same refusals "$(grep -c 'your lock on it is lost' "$QFS_ROOT/go-on.others")" 3
    holds "$M1/$T.log" lost # its other files are not fenced
    echo 7 | "$QUORUMFS" put "$QFS_ROOT/m$away/$T"
    write_on "$away" "$T" 6 # the descriptor with the lost lock is closed
    echo 1h >"$M1/.quorum/config/session-ttl"
}

@test "the lines of an open log outlast an outage" {
    local id
    write_on 1 "$T" old
    actor_start A setsid
    A open 3 "$M1/$T" wa
    for id in 2 3; do member_pause $id; done
    A write 3 $'one\n'
    becomes 'status of a read that waits' 124 eval 'timeout 3 cat "$M1/$T" >/dev/null; echo $?'
    same 'files whose commit has not begun' "$(dirty_files)" 1
    for id in 2 3; do member_resume $id; done
    wait_until 60 file_is 3 "$T" $'old\none'
}

@test "a write that was accepted is stored, although another machine has taken its room in the quota" {
    head -c 1M /dev/zero >"$M1/$T.filler" # no quota is smaller
    echo $(($(said_by 1 bytes) + 100000)) >"$M1/.quorum/config/quota"
    actor_start A setsid
    A open 3 "$M1/$T" wct
    A fill 3 x 60000
    write_on 2 "$T.other" "$(printf %060000d 0)"
    A close 3
    same size "$(stat -c %s "$M3/$T")" 60000
    fails_with 'No space left' write_on 3 "$T.late" more
    echo 2G >"$M1/.quorum/config/quota"
}

# lags: member 3 applies each entry late from now on, so that what it has by itself is old.
lags() {
    needs_failpoints
    member_stop 3
    QUORUMFS_FAILPOINTS=store.apply=stall:30 members_start 3
    wait_all_serve
    hand_over 1
}

@test "a descriptor that is kept open shows what another member has committed" {
    local i
    lags
    write_on 1 "$T" 10
    actor_start A
    A open 3 "$M3/$T" r
    A pread 3 0 100
    for i in {11..20}; do
        write_on 1 "$T" "$i"
        A pread 3 0 100
        same "from the begin" "$(said)" "$i\\n"
    done
    A pread 3 3 100
    for i in {1..10}; do
        /bin/echo "$((i % 10))" >>"$M1/$T"
        A pread 3 $((i * 2 + 1)) 100
        same "at the end" "$(said)" "$((i % 10))\\n"
        A pread 3 $((i * 2 + 3)) 100
    done
}

@test "and its end, and that it was deleted" {
    local i
    lags
    actor_start A
    for i in {1..10}; do
        write_on 1 "$T.$i" one
        A open 3 "$M3/$T.$i" r
        /bin/echo two >>"$M1/$T.$i"
        A end 3
        same end "$(said)" 8
        rm "$M1/$T.$i"
        A nlink 3
        same links "$(said)" 0
        A close 3
    done
    member_stop 3
    members_start 3
}

@test "three members add to one mailbox, and no mail is lost" {
    mkdir "$M1/$T"
    within 120 python3 -B "$BATS_TEST_DIRNAME/../programs/mailboxes.py" "$(rounds_of 3 30)" \
        "$M1/$T" "$M2/$T" "$M3/$T"
}

# bats test_tags=slow
@test "of two members that cannot see their callers, only one renames a file" {
    local id program=$QFS_ROOT/unseeing
    printf '#!/bin/sh\nexec unshare --pid --fork --kill-child "%s" "$@"\n' "$QUORUMFS" >"$program"
    chmod +x "$program"
    ASAN_OPTIONS+=:detect_leaks=0 # the leak check would look for its process under another number
    mkdir "$M1/$T"
    for id in 2 3; do
        member_stop "$id"
        QUORUMFS=$program members_start "$id"
    done
    wait_all_serve
    within 120 python3 "$BATS_TEST_DIRNAME/renames.py" "$(rounds_of 150 1000)" \
        "$M1/$T" "$M2/$T" "$M3/$T"
}

@test "a writer that has emptied the file learns that it was deleted, with a lock and without" {
    local i
    lags
    actor_start A
    for i in {1..6}; do
        write_on 1 "$T.$i" one
        A open 3 "$M3/$T.$i" +
        ((i % 2)) || A flock 3 x
        A ftruncate 3 0
        rm "$M1/$T.$i"
        A nlink 3
        same links "$(said)" 0
        A close 3
    done
}

@test "appends by RWF_APPEND on two members lose nothing under a lock" {
    write_on 1 "$T" old
    within 60 python3 - "$M1/$T" "$M2/$T" <<'END'
import fcntl, os, sys
files = [os.open(path, os.O_WRONLY) for path in sys.argv[1:]]
for lock in fcntl.flock, fcntl.lockf:
    for i in range(4):
        lock(files[i % 2], fcntl.LOCK_EX)
        os.pwritev(files[i % 2], [b"%d" % i], 0, os.RWF_APPEND)
        lock(files[i % 2], fcntl.LOCK_UN)
END
    holds "$M3/$T" 'old\n01230123'
}
