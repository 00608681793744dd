#!/usr/bin/env bats
# A file that has stepped aside for one of etcd's locks or elections comes back.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../releases/stored

setup_file() { api_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    K=${T#"$MNT"}
    echo value >f
}
teardown() { leave_test; }

comes_back() { wait_until 30 test -f "$T/$1"; }
grant() { ctl lease grant 3600 | cut -d' ' -f2; }

# All earlier events have been looked at when this returns.
await_sweep() {
    echo x >last
    for _ in 1 2; do
        ctl lock "$K/last" true
        comes_back last
    done
}

@test "after etcdctl lock the file is back with its flock, its key is unchanged, and the log tells" {
    local before name held
    identity() { stat -c '%i %a' f && ctl get "$K/f" -w json | grep -o '"kvs".*'; }
    before=$(identity)
    exec {held}<f
    flock "$held"
    for name in f f/ f/lock; do
        ctl lock "$K/$name" -- test -d "$T/f"
        comes_back f
        same "after a lock of $name" "$(identity) $(ls -A)" "$before f"
    done
    run flock -n f true
    exec {held}<&-
    same 'a second flock' "$status" 1
    same logged "$(grep -c "\"$K/f\" has become a directory" "$MNT.log")" 3
}

@test "rollback undoes the edit before a lock, and asks if there was one during it" {
    local name
    for name in f f/lock; do
        echo bad >f
        ctl lock "$K/$name" true
        comes_back f
        "$QUORUMFS" rollback "$T/f"
        same content "$(<f)" value
    done
    ctl lock "$K/f" -- sh -c "echo bad >'$T/f/.value'"
    comes_back f
    run "$QUORUMFS" rollback "$T"
    [[ $status == 1 && $output == *'name the revision'* && -f f ]]
}

@test "it comes back only when the last candidate of an election is gone, also after a compaction" {
    local first second
    first=$(grant) second=$(grant)
    for lease in "$first" "$second"; do ctl put "$K/f/$lease" candidate --lease "$lease"; done
    ctl lease revoke "$first"
    await_sweep
    [ -d f ]
    rev >"$MNT/.quorum/compact"
    ctl lease revoke "$second"
    comes_back f
}

@test "a directory stays if it is there for other keys, or if a user has made or touched it" {
    local name
    echo value | tee touched shared
    mkdir own
    echo value >own/.value
    ctl put "$K/f/0123456789abcdef" 'without a lease'
    ctl del --prefix "$K/f/"
    ctl lock "$K/touched" touch "$T/touched"
    ctl lock "$K/shared" touch "$T/shared/key"
    for name in f own; do ctl lock "$K/$name" true; done
    await_sweep
    same directories "$(echo */)" 'f/ own/ shared/ touched/'
}

# bats test_tags=slow
@test "a file that has stepped aside under 0.8.0 comes back after the upgrade" {
    daemon_stop
    rm -r "$DIR"
    unpack aside-0.8.0
    DIR=$QFS_ROOT/data daemon_start
    wait_until 30 test -f "$MNT/old/f"
    holds "$MNT/old/f" 'value\n'
}
