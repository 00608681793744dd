#!/usr/bin/env bats
# The API server of one member: where it listens, and the calls that are not about keys.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { api_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

@test "Status tells the version, the leader and the revision" {
    local said
    put f one
    said=$(ctl endpoint status -w fields)
    has "$said" '"Version" : "3.6.0"'
    has "$said" '"Leader" : 1'
    has "$said" "\"Revision\" : $(rev)"$'\n'
    has "$(ctl member list)" "1, started, member1, http://localhost:0, http://$ETCD, false"
}

@test "the pages for health checks answer over HTTP/1.0, 1.1 and 2" {
    local version
    for version in --http1.0 --http1.1 --http2 --http2-prior-knowledge; do
        has "$(get /version $version)" '"etcdserver":"3.6.0","etcdcluster":"3.6.0"'
        same "health" "$(get '/health?exclude=NOSPACE' $version)" '{"health":"true","reason":""}'
    done
    same readyz "$(get /readyz)" ok
    same livez "$(get /livez)" ok
    same "a whole URL" "$(get / --request-target "http://$ETCD/livez?verbose")" ok
}

@test "a call that is not served names our way" {
    fails_with "Unimplemented desc = quorumfs: \"/etcdserverpb.Cluster/MemberRemove\" is not served" \
        ctl member remove 5
    has "$(post cluster/member/add '{}' -w ' %{http_code}')" '"code":12,'
    has "$(get /v2/keys -w ' %{http_code}')" 'API is served"} 404'
    has "$(get /v3/maintenance/status)" 'calls are made with POST'
}

@test "/metrics has our series and those of etcd's alert rules" {
    local denied='grpc_server_handled_total{grpc_code="PermissionDenied",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
    fails_with "permission denied" as_user 1234 ctl put /a b
    has "$(as_user 1234 post kv/put '{"key":"L2E="}')" "permission denied"
    same "denied puts" "$(series "$denied")" 2
    same "calls that are open" "$(get /metrics | awk '/^grpc_server_started.*"Put"/ { n += $2 } /^grpc_server_handled.*"Put"/ { n -= $2 } END { print n }')" 0
    (($(series etcd_network_client_grpc_received_bytes_total) > 0))
    same "the revision" "$(series quorumfs_revision)" "$(rev)"
    same "health" "$(series quorumfs_healthy)" 1
    same "a leader" "$(series etcd_server_has_leader)" 1
    same "the size" "$(series etcd_mvcc_db_total_size_in_bytes)" "$(series quorumfs_live_bytes)"
    same "series that come twice" "$(get /metrics | grep -v '^# HELP' | sed 's/ [^ ]*$//' | sort | uniq -d)" ""
    (($(series etcd_disk_wal_fsync_duration_seconds_count) > 0))
}

@test "a web page has no access" {
    has "$(post maintenance/status '' -H 'Origin: http://localhost')" 'Origin header are refused'
}

hash_kv() { ctl endpoint hashkv "$@" | cut -d, -f2; }

@test "HashKV follows the keys, and an old revision keeps its hash" {
    local before old
    head -c 700K /dev/urandom | tee a b c >d # more than one page
    old=$(rev)
    before=$(hash_kv)
    echo more >>d
    [ "$(hash_kv)" != "$before" ]
    rm a b c d
    same "the old hash" "$(hash_kv --rev "$old")" "$before"
    fails_with "future revision" ctl endpoint hashkv --rev 1000000
    ctl compact "$(rev)"
    fails_with "has been compacted" ctl endpoint hashkv --rev "$old"
    has "$(ctl defrag)" Finished
}

@test "HashKV is denied to a user who may not read a key, as a range is" {
    local before
    chmod 755 .
    before=$(as_user 1234 hash_kv)
    (umask 077 && echo secret >f)
    fails_with 'permission denied' as_user 1234 ctl endpoint hashkv
    chmod 644 f
    [ "$(as_user 1234 hash_kv)" != "$before" ]
}

@test "a put that the quota refuses is an alarm until there is more room" {
    echo 1M >"$MNT/.quorum/config/quota"
    head -c 600K /dev/zero >big
    has "$(ctl endpoint status -w fields)" "\"DBSize\" : $(sed -n 's/^bytes: //p' "$MNT/.quorum/status")"$'\n'
    same alarms "$(ctl alarm list)" ""
    fails_with "space exceeded" ctl put /second <big
    same alarms "$(ctl alarm list)" "memberID:1 alarm:NOSPACE "
    run as_user 1234 ctl alarm disarm
    same "alarms after a user's disarm" "$(ctl alarm list)" "memberID:1 alarm:NOSPACE "
    same disarmed "$(ctl alarm disarm)" "memberID:1 alarm:NOSPACE "
    same "alarms after disarm" "$(ctl alarm list)" ""
    fails_with "space exceeded" ctl put /second <big
    rm big
    same "alarms with more room" "$(ctl alarm list)" ""
    echo 2G >"$MNT/.quorum/config/quota"
}

@test "a full quota is an alarm while it lasts" {
    same alarms "$(ctl alarm list)" ""
    echo 1M >"$MNT/.quorum/config/quota"
    head -c 1040000 /dev/zero >big
    same alarms "$(ctl alarm list)" "memberID:1 alarm:NOSPACE "
    same disarmed "$(ctl alarm disarm)" ""
    has "$(ctl endpoint status)" "disk is full"
    rm big
    same alarms "$(ctl alarm list)" ""
    echo 2G >"$MNT/.quorum/config/quota"
}

@test "gRPC's health service and OPTIONS are served, and a full quota is unhealthy" {
    local quota
    printf '\0\0\0\0\0' >"$S/empty"
    same Check "$(get /grpc.health.v1.Health/Check --http2-prior-knowledge --data-binary "@$S/empty" \
        -H 'content-type: application/grpc' | od -An -tx1)" ' 00 00 00 00 02 08 01'
    rude health_watch
    has "$(get /health -X OPTIONS)" '"true"'
    quota=$(cat "$MNT/.quorum/config/quota")
    head -c 1M /dev/zero >full
    echo 1M >"$MNT/.quorum/config/quota"
    has "$(get /health -w ' %{http_code}')" '"ALARM NOSPACE"} 503'
    has "$(get '/health?exclude=NOSPACE')" '"true"'
    echo "$quota" >"$MNT/.quorum/config/quota"
}
