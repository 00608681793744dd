#!/usr/bin/env bats
# What the README promises first, on two members. It runs in a guest, as root or as an ordinary user.
# shellcheck disable=SC2016 # inner shells expand these
load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    api_cluster_file 2 && allow_log '2 voters tolerate'
}
teardown_file() { cluster_file_end; }
teardown() { leave_cluster_test; }

@test "a put is one revision, which another member's inotify, cat and etcdctl see" {
    local before started=()
    watch "$QFS_ROOT/heard" -e close_write "$M2"
    before=$(on 1 rev)
    echo 10.0.0.7:80 >"$M1/web1"
    same revisions $(($(on 2 rev) - before)) 1
    becomes inotifywait "$M2/ CLOSE_WRITE,CLOSE web1" cat "$QFS_ROOT/heard"
    wait "${started[@]}"
    holds "$M2/web1" '10.0.0.7:80\n'
    ETCD=$E2 ctl put /web2 10.0.0.8:80
    holds "$M1/web2" 10.0.0.8:80
    same etcdctl "$(ETCD=$E2 ctl get /web1 --print-value-only)" 10.0.0.7:80
}

@test "a lock keeps the other member out until it is released" {
    touch "$M1/locked"
    run flock "$M1/locked" flock -n -E 7 "$M2/locked" true
    same "status of the second flock" "$status" 7
    within 30 flock "$M2/locked" true
    cd "$M1"
    run "$QUORUMFS" lock deploy -- flock -n -E 7 "$M2/.quorum/locks/deploy" true
    same "status of flock below quorumfs lock: $output" "$status" 7
}

# An old kernel reads for sendfile as for read(2), and Yama hides from a user's member which call it is.
hides_sendfile() {
    ((EUID != 0)) && ! linux_is_at_least 6.6 && grep -qvx 0 /proc/sys/kernel/yama/ptrace_scope
}

@test "a transaction changes two files in one revision, and a stream tells of both" {
    local before txn=$M1/.quorum/txn/t stream first second lack='may block its pipe'
    mkdir "$M1/conf" "$txn"
    before=$(on 2 rev)
    exec {stream}<"$M2/.quorum/watch/conf/.events"
    echo 1 >"$txn/tree/conf/a"
    echo 2 >"$txn/tree/conf/b"
    absent "$M2/conf/a"
    echo >"$txn/commit"
    rmdir "$txn"
    same revisions $(($(on 2 rev) - before)) 1
    same contents "$(cat "$M2"/conf/{a,b})" $'1\n2'
    read -r -u "$stream" first
    read -r -u "$stream" second
    [[ $first == *conf/a* && $second == *conf/b* ]] || fail "the stream says: $first, $second"
    if hides_sendfile; then
        allow_log "$lack"
        grep "$lack" "$M2/.quorum/health"
    fi
    exec {stream}<&-
    wait_until 10 sh -c 'grep "$0" "$@"; [ $? = 1 ]' "$lack" {"$M1","$M2"}/.quorum/health
}

@test "a writer that is killed publishes nothing, and health stays as it is" {
    echo old >"$M1/killed"
    run sh -c 'exec >"$0"; echo part; kill $$' "$M1/killed"
    holds "$M2/killed" 'old\n'
    sh -c 'exec >"$0"; echo whole' "$M1/killed"
    holds "$M2/killed" 'whole\n'
    same "complaints" "$(grep -c SYS_PTRACE "$M1/.quorum/health")" 0
}

@test "an ordinary user who invites is told that only root may" {
    ((EUID != 0)) || skip "the members run as root"
    fails_with 'only root may' "$QUORUMFS" member add --mount "$M1"
}
