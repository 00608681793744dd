#!/usr/bin/env bats
# What watchers and long lists promise (keys.py, crowds.py), and what becomes of empty directories.

load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/etcd

setup_file() { api_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    etcd_end
    leave_test
}

client() { K=${T#"$MNT"} within 200 "$DEBIAN_PYTHON" -B "$BATS_TEST_DIRNAME/$1.py" "${@:2}" 3>&-; }
keys() { client keys "$@"; }
crowds() { client crowds "$@"; }
entries() { find . -mindepth 1 | wc -l; }

@test "a watcher that is slow, or begins in the past, gets each event once" { keys slow; }

@test "random requests get the answers and events of a model of etcd, and the tree keeps its past" {
    local before
    before=$(cat "$MNT/.quorum/compact")
    client model "$(rounds_of 1000 20000)" "${QFS_SEED:-1}"
    same "compacted in the tree" "$(cat "$MNT/.quorum/compact")" "$before"
}

# bats test_tags=long
@test "a real etcd gives the answers and events of the model, too" {
    etcd_start
    ETCD=${ETCDCTL_ENDPOINTS#http://} client model "$(rounds_of 1000 5000)" "${QFS_SEED:-1}" etcd
}

@test "an observer hears of each leader and of what it proclaims" { keys elections; }

@test "only its owner and root use a lease" { keys lease_of_another; }

@test "a TTL is kept within its limits, and a huge one is refused" { keys ttl_limits; }

@test "a keepalive renews its lease, and asking for the time left does not" { keys renewal; }

@test "the mount lists all keys of a lease that has over a thousand" { keys many_keys_of_lease; }

@test "watchers of one range get the events of their own user and start" { keys watchers_of_one_range; }

@test "locks with similar names are independent, and get a lease if they name none" { keys similar_locks; }
@test "a watcher gets no event that it filters out, or that is before its start" { keys watch_options; }
@test "no two watchers of a stream have one id, and none has an empty range" { keys watch_ids; }
@test "a waiter that has gone, or has lost its lease, gets no lock" { keys waiters_that_leave; }
@test "a leader's calls from an earlier term do nothing, and its key keeps its lease" { keys earlier_term; }
@test "Unlock hands a lock to the caller that waits" { keys unlock; }

@test "a canceled watcher gets no more events, and the others of its stream do" { keys cancel; }

# bats test_tags=slow
@test "watchers that resume at different revisions get each event once" {
    crowds resuming "${QFS_SEED:-1}" "$(rounds_of 600 25000)"
}

# bats test_tags=slow
@test "a long queue hands its lock on in order, while callers leave and join" { crowds long_queue; }

# bats test_tags=slow
@test "the leader of a long queue is denied while the user may not read its first key" {
    chmod 755 .
    crowds hidden_in_long_queue
}

# bats test_tags=long
@test "a chmod of a directory with too many keys makes the watchers that it concerns list anew" {
    chmod 755 .
    crowds large_chmod
}

# bats test_tags=timed
@test "10,000 watchers of other ranges add little to a large delete" { crowds many_ranges; }

# bats test_tags=timed
@test "2,500 watchers get their events of a large revision at little cost, also from the past" {
    crowds one_event_each
}

# bats test_tags=timed
@test "6,000 callers join the queue of a lock, and leave it or get the lock, at little cost" {
    crowds cost_of_queue
}

# bats test_tags=slow
@test "a large answer is whole, and one that is too large is refused before it is made" {
    keys large_answers
}

@test "a write that would read too many keys is refused before it enters the log" {
    chmod 755 .
    keys too_many_rows
}

# bats test_tags=long
@test "so is one that would read too many directories, old versions or long values" {
    chmod 755 .
    keys too_many_other_rows
}

@test "a large revision comes in fragments to a watcher that allows them" { keys fragments; }

# bats test_tags=slow
@test "a revision of 36M comes whole or in fragments, and before the next one" { keys long_responses; }

# bats test_tags=long
@test "an answer of 36M is sorted by its values" { keys sorted_by_value; }

# bats test_tags=timed
@test "a Txn of 4,096 puts is checked at little cost" { crowds many_writes; }

# bats test_tags=timed
@test "long keys that need escapes cost the API server no more for a user than for root" { crowds long_paths; }

# bats test_tags=timed
@test "events of keys with escapes hold up the API server no longer than others" { crowds escaped_events; }

# bats test_tags=slow
@test "a watcher with progress_notify hears of revisions without its keys" { keys progress_notify; }

@test "progress comes after the events, and counts revisions without any" { keys progress; }

@test "progress waits for a watcher that is far behind" { keys progress_behind; }

@test "a watcher hears when its events are gone, also when the keys are turned off" {
    keys compacted
}

@test "a key that its user may not read denies a range, and the log says so once" {
    chmod 755 .
    keys unreadable
    same "lines in the log" "$(grep -c 'user 65534 may not read the key' "$MNT.log")" 1
}

@test "a directory that its user may not list denies a range and a delete, if it has keys" {
    chmod 755 .
    keys unlisted
}

@test "a watcher hears of a key when it becomes readable, and lists anew when it is hidden" {
    chmod 755 .
    keys watched_while_hidden
}

@test "a watcher waits for the files of root's install" {
    chmod 755 .
    keys watched_while_installed
}

@test "the temporary files of sed -i and of editors fail no range" {
    chmod 755 .
    keys saved_by_root
}

@test "old revisions and old events have no value of a key that was closed since" {
    chmod 755 .
    keys closed_since
}

@test "the answer to a Txn that writes leaves out an editor's file too" {
    chmod 755 .
    keys unreadable_in_txn
}

@test "a lease does not name a key in a directory that its owner may not list" {
    keys hidden_keys_of_lease
}

@test "an unreadable key with a lease denies the range, and its watcher lists anew" {
    chmod 755 .
    keys unreadable_with_lease
}

# bats test_tags=long
@test "pages are of one revision, and have exact counts" { keys pages; }

# bats test_tags=long
@test "many empty directories of keys are swept, but not one that was touched" {
    needs_failpoints
    keys empty_dirs
    same "directories after the delete" "$(entries)" 1100
    touch 7
    mkdir own
    cd /
    daemon_stop
    QUORUMFS_FAILPOINTS=etcd.sweep.now=error daemon_start
    cd "$T"
    becomes "directories after the sweep" 2 entries
    [ -d 7 ] && [ -d own ]
}

# bats test_tags=slow
@test "empty directories do not fill a small quota" {
    local quota
    quota=$(cat "$MNT/.quorum/config/quota")
    find "$MNT" -mindepth 1 -maxdepth 1 ! -name .quorum ! -samefile "$T" -exec rm -r {} +
    echo 1M >"$MNT/.quorum/config/quota"
    keys empty_dirs
    are_few() { (($(entries 2>/dev/null) < 1000)); }
    wait_until 30 are_few
    echo "$quota" >"$MNT/.quorum/config/quota"
}

@test "max-txn-ops raises the limit of a Txn" {
    local txn
    txn="{\"success\":[$(printf '{"request_range":{"key":"YQ=="}},%.0s' {1..199}){\"request_put\":{\"key\":\"YQ==\"}}]}"
    has "$(post kv/txn "$txn")" 'too many operations'
    cd /
    daemon_stop
    daemon_start --max-txn-ops 200
    has "$(post kv/txn "$txn")" '"succeeded":true'
}

@test "rollback takes each put for a change, also after an empty value" {
    ctl put "${T#"$MNT"}/k" ''
    ctl put "${T#"$MNT"}/k" bad
    within 60 "$QUORUMFS" rollback "$T/k"
    same size "$(stat -c %s "$T/k")" 0
}
