#!/usr/bin/env bats
# Each disk call of the log's writer meets a fault, during appends, truncations, markers and installs.
# bats file_tags=slow
load ../lib/harness
load logscript

setup() {
    root_file
    cd "$QFS_ROOT" || return 1
}

teardown() {
    cd / || return 1
    log_check && nothing_left
}

each_call_meets() { # each_call_meets FAULT STATUS
    local n=0 status=$2
    while ((status == $2)); do
        n=$((n + 1)) status=0
        rm -rf raft state
        mkdir raft
        logscript create raft
        logscript run raft state $n "$1" 2>said || status=$?
        log_is_whole raft state || fail "after call $n: $(ls raft)"
    done
    same "exit status at call $n ($(<said))" "$status" 0
    ((n > 150)) || fail "only $n calls were counted"
    same "segments and markers at the end" "$(cd raft && echo [0s]* | sed -E 's/\b0+//g; s/(shot-.-..)-[0-9]+/\1/g')" \
        '21-21 22-22 23-23 snapshot-5-12 snapshot-5-12.meta snapshot-6-20 snapshot-6-20.meta'
}

@test "a kill before any call loses nothing that was acknowledged" {
    each_call_meets kill 137
}

@test "an I/O error of any call loses nothing that was acknowledged" {
    each_call_meets eio 3
}

@test "a full disk at any call loses nothing that was acknowledged" {
    each_call_meets enospc 3
}

# strace counts for each thread. Call 3 is the load's, and the later ones are the writer's.
@test "a directory that cannot be listed stops the writer" {
    local n status
    for n in 3 5 7 9 11; do
        status=0
        rm -rf raft state
        mkdir raft
        logscript create raft
        ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 within 60 strace -f -o /dev/null -e trace=getdents64 \
            -e inject=getdents64:error=EIO:when=$n "$LOGSCRIPT" run raft state || status=$?
        same "exit status at call $n" "$status" 4
        log_is_whole raft state
    done
}
