#!/usr/bin/env bats
# What a command has written is on the disk when it ends. flushes.py has the rules.
load ../lib/harness
load ../lib/cluster
load flushes
load logscript

DIRSCRIPT=$QFS_TESTBIN/../tests/crash/dirscript

setup_file() { cluster_file 1; }
teardown_file() { cluster_file_end; }
teardown() { leave_cluster_test; }

setup() {
    enter_cluster_test
    mkdir -p "$QFS_ROOT/$T/other"
    cd -P "$QFS_ROOT/$T" || return 1
}

flushes() { within 120 python3 "$BATS_TEST_DIRNAME/flushes.py" "$@" 3>&-; }

@test "init flushes the name of its directory, also if that ends with a slash" {
    flushes "$QUORUMFS" init data/ --session-ttl 1h
}

@test "init flushes a new key file" {
    find_ports
    flushes "$QUORUMFS" init data --id 1 --cluster "$CLUSTER_LIST" --key other/key
}

@test "init needs no right to read the directory above its files" {
    local without=()
    ((EUID)) || without=(setpriv --bounding-set '-dac_override,-dac_read_search')
    find_ports
    chmod 300 other
    run "${without[@]}" "$QUORUMFS" init other/data/ --id 1 --cluster "$CLUSTER_LIST" --key other/key
    chmod 700 other
    same "exit status ($output)" "$status" 0
}

@test "a backup and a restore flush their files" {
    flushes "$QUORUMFS" backup "$M1" other/b.db
    flushes "$QUORUMFS" restore other/b.db data
}

@test "the writer of the log flushes votes, segments and markers" {
    mkdir raft
    flushes "$LOGSCRIPT" create raft
    flushes "$LOGSCRIPT" run raft state
}

# A segment is still open, though a later one is closed.
unclosed_log() { # unclosed_log DIR
    mkdir "$1"
    logscript create "$1"
    logscript run "$1" state
    mv "$1"/*21-*21 "$1/open-1"
}

@test "the repair of a log is flushed" {
    unclosed_log raft
    flushes "$DIRSCRIPT" repair raft
}

@test "a database that is set aside is flushed with its WAL" {
    "$QUORUMFS" init data
    echo frames >data/state-1.db-wal
    flushes "$DIRSCRIPT" aside data
}

@test "a member that replaces itself flushes each move" {
    "$QUORUMFS" init data
    "$QUORUMFS" init next
    mv next data
    flushes "$DIRSCRIPT" replace data
}

@test "the control: a file that is renamed without a flush is found" {
    run flushes python3 -c 'import os; open("a", "w").write("x"); os.rename("a", "b")'
    same output "$output" "$PWD/a or its name is not flushed before the rename to $PWD/b"
}

@test "a backup with a token is flushed" {
    within 60 "$QUORUMFS" token create "$T" --backup -o token --mount "$M1"
    flushes "$QUORUMFS" backup other/b.db --token-file token
}

@test "the settings that a reader's join token carries are flushed" {
    within 60 "$QUORUMFS" member add --mount "$M1" --reader --reads local -o token
    find_ports
    flushes "$QUORUMFS" join data "$(<token)" --listen "${CLUSTER_LIST#*=}"
    grep local data/invitation.conf
}

has_failed() { [[ $2 == */ballast* ]] || same "exit status" "$1" 1; } # no start needs the ballast
is_told() { grep -q 'Input/output error' said; }

# bats test_tags=slow
@test "init and a restore fail if any of their flushes fails" {
    mkdir work
    find_ports
    each_flush_fails fsync has_failed "$QUORUMFS" init work/data --id 1 --cluster "$CLUSTER_LIST" \
        --key work/key --timeout 1m
    rm -r work/data
    within 60 "$QUORUMFS" backup "$M1" b.db
    each_flush_fails fsync has_failed "$QUORUMFS" restore b.db work/data
}

@test "a token's file and a backup tell of a flush that fails" {
    mkdir work
    each_flush_fails fsync is_told "$QUORUMFS" member add --mount "$M1" --reader -o work/token
    each_flush_fails fsync has_failed "$QUORUMFS" backup "$M1" work/b.db
    within 60 "$QUORUMFS" token create "$T" --backup -o token --mount "$M1"
    each_flush_fails fsync has_failed "$QUORUMFS" backup work/b.db --token-file token
}

# bats test_tags=slow
@test "a repair, a replacement and setting a database aside fail if any of their flushes fails" {
    unclosed_log work
    each_flush_fails fsync has_failed "$DIRSCRIPT" repair work
    rm -r work
    "$QUORUMFS" init work
    "$QUORUMFS" init next
    mv next work
    rm -f work/{,next/}ballast
    each_flush_fails fsync has_failed "$DIRSCRIPT" replace work
    echo frames >work/state-1.db-wal
    each_flush_fails fsync has_failed "$DIRSCRIPT" aside work
}

@test "a join token and the directory that joins with it are flushed" {
    flushes "$QUORUMFS" member add --mount "$M1" -o other/token
    find_ports
    flushes "$QUORUMFS" join data "$(<other/token)" --listen "${CLUSTER_LIST#*=}"
}
