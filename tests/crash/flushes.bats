#!/usr/bin/env bats
# What a command has written is on the disk when it ends. flushes.py has the rules.
load ../lib/harness
load ../lib/cluster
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
    flushes "$QUORUMFS" init data --from other/b.db
}

@test "the writer of the log flushes votes, segments and markers" {
    mkdir raft
    flushes "$LOGSCRIPT" create raft
    flushes "$LOGSCRIPT" run raft state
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

@test "a join token and the directory that joins with it are flushed" {
    flushes "$QUORUMFS" invite "$M1" -o other/token
    find_ports
    flushes "$QUORUMFS" init data --join "$(<other/token)" --listen "${CLUSTER_LIST#*=}"
}
