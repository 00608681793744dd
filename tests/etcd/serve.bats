#!/usr/bin/env bats
# Starting and stopping an API server, with a mount and without one; its settings; snapshots.

bats_require_minimum_version 1.5.0
load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { root_file; }
teardown_file() { nothing_left; }

setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    DIR=$S/data MNT=$S/mnt ETCD=127.0.0.1:$(api_port)
    mkdir -m 1777 "$S"
    cd "$S" || return 1
}

teardown() {
    cd / || return 1
    ! daemon_alive || daemon_end
    log_check "$S"
}

quorumfs() { within 30 "$QUORUMFS" "$@" 3>&-; }
refused() { fails_with "$1" quorumfs serve "$DIR" "${@:2}" && absent "$DIR"; }

@test "without the setting there is no API server" {
    daemon_start
    run ! grep -r qfs-etcd "/proc/$(daemon_pid)/task" --include=comm
    run ! grep etcd_ "$MNT/.quorum/metrics"
}

@test "an ordinary user serves without a mount, for itself and root" {
    as_user 1234 serve_start --etcd "http://$ETCD unix:$S/socket"
    as_user 1234 ctl alarm list
    ctl alarm list
    fails_with "etcdserver: permission denied" as_user 1235 ctl alarm list
    has "$(as_user 1235 post maintenance/alarm '' --unix-socket "$S/socket")" '"code":7'
    expect_log 'refused process [0-9]+ of user 1235: other users need the option allow_other'
    expect_log 'refused a client at 127.0.0.1: other users need the option allow_other'
    serve_stop
    absent "$S/socket"
    as_user 1234 serve_start -o allow_other
    as_user 1235 ctl alarm list
}

@test "a user that the member's namespace does not map does not pass for the member's own" {
    local own="setpriv --reuid=65534 --regid=65534 --clear-groups unshare --user --map-current-user"
    $own true || skip "ordinary users get no user namespace here"
    AS=$own serve_start --etcd "http://$ETCD,unix:$S/socket"
    has "$(as_user 4321 post maintenance/alarm '')" 'user name is empty'
    has "$(as_user 4321 post maintenance/alarm '' --unix-socket "$S/socket")" 'user name is empty'
    expect_log 'not mapped into the user namespace'
}

@test "a port for metrics has the pages and no keys, also beyond loopback" {
    local pages
    pages=127.0.0.1:$(api_port)
    serve_start --etcd-user root --etcd-metrics "http://0.0.0.0:${pages#*:}"
    ctl put /k v
    same "health" "$(ETCD=$pages series quorumfs_healthy)" 1
    has "$(ETCD=$pages get /readyz)" ok
    has "$(ETCD=$pages post kv/range '{"key":"L2s="}' -w '%{http_code}')" 'use a URL of the setting etcd"}404'
    ETCD=$pages fails_with 'only metrics and probes' ctl get /k
    fails_with 'etcd-metrics needs' quorumfs mount "$S/other" "$MNT" --etcd-metrics "http://$pages"
}

@test "serve with --etcd off has its metrics, and not the API at the default port" {
    serve_start --etcd off --metrics "http://$ETCD"
    has "$(get /readyz/voter)" ok
    run ! curl -s http://127.0.0.1:2379/version
}

@test "a bad setting is refused before a cluster is made" {
    refused 'bad value "127.0.0.1:2379" for etcd' --etcd 127.0.0.1:2379
    refused 'bad value "http://localhost:70000"' --etcd http://localhost:70000
    refused 'bad value "http://localhost/v3"' --etcd http://localhost/v3
    refused 'bad value "unix:socket"' --etcd unix:socket
    refused 'has no TLS: use https, or set etcd-insecure' --etcd "http://0.0.0.0:${ETCD#*:}"
    refused 'etcd-cert is not set' --etcd "https://$ETCD"
    refused "etcd-cert, etcd-key or etcd-ca: cannot read \"$S/none\": No such file" --etcd "https://$ETCD" \
        --etcd-cert "$S/none"
    refused 'etcd-crl would have no effect' --etcd "http://$ETCD" --etcd-crl "$S/none"
    refused 'no such user' --etcd "http://$ETCD" --etcd-user no-such-user
    fails_with 'would be hidden by the mount' quorumfs mount "$DIR" "$MNT" --etcd "unix:$MNT/socket"
}

# bats test_tags=slow
@test "an address in use is refused, and the socket of a killed daemon is taken over" {
    serve_start --etcd "http://$ETCD,unix://$S/socket"
    fails_with "cannot listen at \"http://$ETCD\": Address already in use" \
        quorumfs mount "$DIR.2" "$MNT.2" -f --etcd "http://$ETCD"
    fails_with "Address already in use" quorumfs serve "$DIR.2" --etcd "unix:$S/socket"
    touch file
    fails_with "Address already in use" quorumfs serve "$DIR.2" --etcd "unix:$S/file"
    [ -f file ]
    kill -9 "$(daemon_pid)"
    daemon_gone 137
    serve_start --etcd "http://$ETCD,unix://$S/socket"
    same "the socket" "$(get /livez --unix-socket "$S/socket")" ok
}

@test "the member list has the advertised URLs" {
    serve_start --etcd-advertise 'HTTPS://a.example/ http://[::1]:1'
    has "$(post cluster/member/list '')" '"clientURLs":["https://a.example:2379","http://[::1]:1"]'
}

@test "a member with only a Unix socket names it, and has metrics without a mount" {
    serve_start --etcd "unix://$S/socket"
    has "$(post cluster/member/list '' --unix-socket "$S/socket")" "\"clientURLs\":[\"unix://$S/socket\"]"
    has "$(get /metrics --unix-socket "$S/socket")" $'\nquorumfs_healthy 1\n'
}

@test "a snapshot of etcdctl is restored, and a damaged one is refused" {
    daemon_start --etcd "http://$ETCD"
    head -c 1000000 /dev/urandom | tee value "$MNT/f" >"$MNT/g"
    fails_with "permission denied" as_user 1234 ctl snapshot save other.db
    ctl snapshot save snapshot.db
    daemon_stop
    cd "$S"
    cp snapshot.db damaged.db
    printf 'wrong' | dd of=damaged.db bs=1 seek=700000 conv=notrunc status=none
    fails_with '"damaged.db" is damaged: its last 32 bytes' quorumfs restore damaged.db new
    { head -c 4096 /dev/zero && head -c 4096 /dev/zero | openssl sha256 -binary; } >foreign.db
    fails_with '"foreign.db" is not a snapshot of quorumfs' quorumfs restore foreign.db new
    quorumfs restore snapshot.db new
    DIR=$S/new daemon_start
    cmp value "$MNT/g"
}

# first_of_watch: what a watch of all keys from revision 1 hears first.
first_of_watch() {
    local pid
    : >heard # curl's shell empties it only later
    curl -sN "http://$ETCD/v3/watch" >heard 3>&- \
        -d '{"create_request":{"key":"AA==","range_end":"AA==","start_revision":1}}' &
    pid=$!
    wait_until 30 grep -qE '"key"|compact_revision' heard
    kill "$pid"
    grep -oE '"key":"[^"]*"|compact_revision' heard | head -1
}

@test "a watch from revision 1 works in a new cluster, unless files came before the keys" {
    local options
    for options in '' '--bump-revision 1000' "--id 1 --cluster 1=127.0.0.1:$(api_port)"; do
        # shellcheck disable=SC2086 # several words
        quorumfs init "$DIR" $options
        serve_start
        ctl put /k v
        same "after init $options" "$(first_of_watch)" '"key":"L2s="'
        serve_stop
        rm -r "$DIR"
    done
    daemon_start
    echo early >"$MNT/k"
    daemon_stop
    serve_start
    same "with an earlier file" "$(first_of_watch)" compact_revision
}

@test "an administrator's commands work beside serve, and the level debug logs failed calls without values" {
    local lease
    serve_start
    quorumfs config "$DIR" set log-level debug
    has "$(quorumfs move-leader "$DIR" 1)" 'is the leader'
    has "$(quorumfs member list "$DIR")" '1 (this one)'
    quorumfs put "$DIR" f hush --ttl 90s
    lease=$(quorumfs lease list "$DIR" | sed -nE 's/ +90s +[0-9]+s$//p')
    quorumfs lease revoke "$DIR" "$lease"
    fails_with 'there is no lease' quorumfs lease revoke "$DIR" "$lease"
    run -4 quorumfs get "$DIR" f
    has "$(quorumfs compact "$DIR" head-1)" "up to revision $(($(quorumfs control "$DIR" revision) - 1))"
    has "$(post kv/put '{"key": "L2Y=", "lease": "hush"}')" hush
    expect_log 'debug: etcd: a call failed method=/etcdserverpb.KV/Put .*malformed$'
    expect_log "debug: command: a request failed request=\"write leases/$lease\" .*no such name"
    run ! grep hush "$MNT.log"
    quorumfs backup "$DIR" backup.db
    quorumfs restore backup.db restored
    quorumfs restore swapped backup.db
    quorumfs check restored && quorumfs check swapped
}
