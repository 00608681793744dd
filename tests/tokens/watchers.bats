#!/usr/bin/env bats
# Each way of writing against each way of watching, on the member that serves the write.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/commands

setup_file() { api_cluster_file 1; }
teardown_file() { cluster_file_end; }

setup() {
    enter_cluster_test
    started=()
    mkdir "$QFS_ROOT/$T" "$M1/$T" && cd "$QFS_ROOT/$T" || return 1
}

teardown() {
    { kill "${started[@]}" && wait "${started[@]}"; } 2>/dev/null || true
    leave_cluster_test
}

background() {
    "$@" 3>&- &
    started+=($!)
}

by_echo() { echo v >"$M1/$1"; }
by_etcd() { ctl put "/$1" v; }
by_lease() { mkdir "$M1/.quorum/leases/l" && echo v >"$M1/.quorum/leases/l/keys/$1"; }
by_announce() { background "$QUORUMFS" announce "$M1/$1" v -- tail -f /dev/null; }
by_token() { background "$QUORUMFS" announce "$1" v --token-file token -- tail -f /dev/null; }
by_publish() { mkdir src && echo v >"src/${1#*/}" && quorumfs publish src "$M1/$T"; }

by_transaction() {
    local txn=$M1/.quorum/txn/t
    mkdir "$txn" && echo v >"$txn/tree/$1" && echo >"$txn/commit" && rmdir "$txn"
}

@test "inotify, streams, etcd's watches and followers hear of each kind of writer" {
    local way revision
    quorumfs token create w --mount "$M1" --read "$T" --announce "$T" >./token
    chown 54321 token
    revision=$(on 1 rev)
    watch inotify -m --format '%e %f' -e create,close_write "$M1/$T"
    background cat "$M1/.quorum/since/$revision/$T/.events" >stream
    background etcdctl --endpoints "$ETCD" watch --prefix "/$T/" --rev "$revision" >etcd
    background "$QUORUMFS" follow "$M1/$T" mounted
    background "$QUORUMFS" follow "$T" remote --token-file token
    for way in publish echo transaction etcd lease announce token; do
        "by_$way" "$T/$way"
        wait_until 30 grep -qx "CLOSE_WRITE,CLOSE $way" inotify
        same "creations by $way" "$(grep -cx "CREATE $way" inotify)" 1
        wait_until 30 grep -q "put.*$way" stream
        wait_until 30 grep -qx "/$T/$way" etcd
        wait_until 30 grep -qx v "mounted/$way"
        wait_until 30 grep -qx v "remote/$way"
    done
}
