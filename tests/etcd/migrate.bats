#!/usr/bin/env bats
# quorumfs migrate, from a real etcd and from its snapshot.

load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/etcd

setup_file() {
    root_file
    allow_log 'etcd: refused'
    export PKI=$QFS_ROOT/pki
    mkdir "$PKI"
    certificate ca authority && certificate server server ca && certificate root root ca
}
teardown_file() { nothing_left; }

# Each test has an empty cluster at $NEW, which ctl talks to. old_start makes an etcd at $OLD.
setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    DIR=$S/data ETCD=127.0.0.1:$(api_port) OLD=127.0.0.1:$(api_port)
    NEW=http://$ETCD OLD_OPTIONS=() MOVER='' PROXY=''
    mkdir "$S"
    "$QUORUMFS" init "$DIR" --bump-revision 100000 --max-txn-ops 100
    serve_start
}

teardown() {
    [ -z "$MOVER" ] || kill -9 "$MOVER" || true
    [ -z "$PROXY" ] || kill -9 "$PROXY" || true
    etcd_end
    serve_stop && log_check
}

# old_start SCHEME [OPTION of etcd...]
old_start() {
    OLD=$1://$OLD
    [ "$1" = http ] || OLD_OPTIONS=(--cacert "$PKI/ca.pem" --cert "$PKI/root.pem" --key "$PKI/root.key")
    etcd_launch "$OLD" --bcrypt-cost 4 --heartbeat-interval 20 --election-timeout 200 --max-txn-ops 1000 "${@:2}"
    wait_until 20 old get ready
}

old() { ETCD=$OLD ctl "${OLD_OPTIONS[@]}" "$@"; }
grant() { old lease grant "$1" | cut -d' ' -f2; }
migrate() { within 60 "$QUORUMFS" migrate "$@" 3>&-; }

# put_many PREFIX N [OPTION of put]: in one revision of the old etcd.
put_many() { { echo && seq -f "put $1%g value ${3:-}" "$2" && echo && echo; } | old txn >/dev/null; }

# keys_of COMMAND...: all keys of a side, with their values and leases.
keys_of() { "$@" get --prefix '' -w fields | grep -E '^"(Key|Value|Lease)"'; }

# time_of LEASE: its TTL and the seconds that it has left, on the new side.
time_of() { ctl "${@:2}" lease timetolive "$1" | sed 's/.*TTL(\(.*\)s), remaining(\(.*\)s)/\1 \2/'; }

# follow ARGUMENT...: starts a move, and waits until it follows.
follow() {
    : >"$S/out"
    "$QUORUMFS" migrate "$@" >"$S/out" 2>&1 3>&- &
    MOVER=$!
    wait_until 20 grep -q . "$S/out"
    has "$(cat "$S/out")" 'follows the old etcd'
}

follow_end() {
    kill -TERM "$MOVER"
    wait "$MOVER" || fail "the move has failed: $(cat "$S/out")"
    MOVER=''
}

secure_old() {
    old user add root:top && old role add root && old user grant-role root root
    old role add app && old role grant-permission app readwrite --prefix /app/
    old user add 'ann:gräße' && old user grant-role ann app
    old auth enable
}

@test "an etcd with TLS and roles is followed, and its clients go on with their passwords and leases" {
    local lease gone revision
    old_start https --cert-file "$PKI/server.pem" --key-file "$PKI/server.key" \
        --trusted-ca-file "$PKI/ca.pem" --client-cert-auth
    fails_with 'it may want https://' migrate "${OLD/https/http}" "$NEW"
    fails_with certificate migrate "$OLD" "$NEW" --cacert "$PKI/ca.pem"
    lease=$(grant 3000) gone=$(grant 3000)
    put_many /app/leased 1000 "--lease=$lease"
    put_many /gone/ 200 "--lease=$gone"
    old put /app/leased1/below '' && old put 'odd key~' $'\x01\n'
    secure_old
    old user add bob:old
    follow "$OLD" "$NEW" "${OLD_OPTIONS[@]}"
    old lease revoke "$gone"
    old put /app/late v
    becomes "a later change" v ctl get /app/late --print-value-only
    old user delete bob && old role grant-permission app read 'odd key~'
    revision=$(old get x -w fields | grep Revision)
    follow_end
    has "$(cat "$S/out")" '1003 keys, 1 lease, 2 users, 2 roles; authentication is enabled'
    same "the old revision" "$(old get x -w fields | grep Revision)" "$revision"
    same keys "$(keys_of ctl --user root:top)" "$(keys_of old)"
    same "the role" "$(ctl --user root:top role get app)" "$(old role get app)"
    has "$(ctl --user 'ann:gräße' lease keep-alive --once "$lease")" 'TTL(3000)'
    fails_with 'permission denied' ctl --user 'ann:gräße' put 'odd key~' v
    fails_with 'invalid user ID or password' ctl --user bob:old get /app/late
    has "$(ctl --user root:top watch /app/late --rev "${revision##* }" 2>&1 || true)" compacted
}

old_time_of() { old lease timetolive "$1" | sed 's/.*remaining(\(.*\)s)/\1/'; }
has_less_than() { (($(old_time_of "$1") < $2)); }

# bats test_tags=slow
@test "a lease does not end during the move, and then has the time that it had left" {
    local long short ttl left
    old_start http
    long=$(grant 600) short=$(grant 8)
    old put /short v --lease "$short"
    etcdctl --endpoints "$OLD" lease keep-alive "$short" >/dev/null 3>&- &
    local keeper=$!
    follow "$OLD" "$NEW"
    wait_until 20 has_less_than "$long" $(($(old_time_of "$long") - 10))
    same "the key of a lease that is renewed" "$(ctl get /short --print-value-only)" v
    follow_end
    kill "$keeper"
    read -r ttl left < <(time_of "$long")
    ((ttl == 600 && left > 500 && left < 595)) || fail "TTL $ttl, $left left"
    becomes "that key" '' ctl get /short
}

@test "a snapshot is moved with its leases and passwords, and lock holders keep their order" {
    local first second keys ttl left
    old_start http
    second=$(grant 3000) first=$(grant 3000)
    old put "/app/lock/$first" '' --lease "$first" && old put "/app/lock/$second" '' --lease "$second"
    put_many /app/k 500 && old put /app/k1 newer && old del /app/k2
    head -c 300000 /dev/zero | old put /app/large
    keys=$(keys_of old)
    secure_old
    old --user root:top snapshot save "$S/snap.db"
    etcd_end
    head -c -4096 "$S/snap.db" >"$S/cut.db"
    fails_with 'is damaged, or truncated' migrate "$S/cut.db" "$NEW"
    fails_with 'is not a snapshot of etcd 3' migrate "$PKI/ca.pem" "$NEW"
    has "$(migrate "$S/snap.db" "$NEW")" '502 keys, 2 leases, 2 users, 2 roles'
    same keys "$(keys_of ctl --user root:top)" "$keys"
    same "the holder" "$(ctl --user 'ann:gräße' get --prefix /app/lock/ --sort-by CREATE --limit 1)" "/app/lock/$first"
    read -r ttl left < <(time_of "$first" --user root:top)
    ((ttl == 3000 && left > 2500 && left <= 3000)) || fail "TTL $ttl, $left left"
    has "$(migrate "$S/etcd/member/snap/db" "$NEW" --replace --to-user root <<<$'top\r')" '502 keys'
}

@test "a lock that changed hands between two moves has its new holder" {
    local ann bob
    old_start http
    ann=$(grant 3000) bob=$(grant 3000)
    old put /l/ann '' --lease "$ann" && old put /l/bob '' --lease "$bob" && old put /l/cid '' --lease "$bob"
    migrate "$OLD" "$NEW" --once
    old del /l/ann && old put /l/ann '' --lease "$ann" && old put /l/dan '' --lease "$bob"
    migrate "$OLD" "$NEW" --once --replace
    same "the queue" "$(ctl get --prefix /l/ --sort-by CREATE --keys-only | xargs)" '/l/bob /l/cid /l/ann /l/dan'
}

@test "a write of somebody else to the new cluster stops the move, and is named" {
    stops_with() {
        if wait "$MOVER"; then fail "the move has succeeded"; fi
        has "$(cat "$S/out")" "somebody else writes to the new cluster: $1"
    }
    old_start http
    old put /a 1 && old put /b 1
    follow "$OLD" "$NEW"
    ctl put /order 7
    kill -TERM "$MOVER"
    stops_with '"/order" was put'
    same "its value" "$(ctl get /order --print-value-only)" 7
    follow "$OLD" "$NEW" --replace
    ctl del /a
    kill -TERM "$MOVER"
    stops_with '"/a" was deleted'
    follow "$OLD" "$NEW" --replace
    ctl put /b mine && old put /b 2
    stops_with '"/b" had a value at revision'
}

# bats test_tags=slow
@test "a lease that ends on the etcd ends on the new side while the move follows" {
    local ends stays
    old_start http
    ends=$(grant 3000) stays=$(grant 3000)
    old put /ends v --lease "$ends" && old put /stays v --lease "$stays"
    follow "$OLD" "$NEW"
    old lease revoke "$ends"
    becomes leases "found 1 leases"$'\n'"$stays" ctl lease list
    follow_end
}

@test "the way back takes keys and leases into an etcd, but only with --to-etcd" {
    local ann bob idle
    old_start http
    old put /stale v --lease "$(grant 3000)"
    ann=$(ctl lease grant 3000 | cut -d' ' -f2) bob=$(ctl lease grant 2000 | cut -d' ' -f2)
    idle=$(ctl lease grant 1000 | cut -d' ' -f2)
    ctl put /l/bob '' --lease "$bob" && ctl put /l/ann '' --lease "$ann" && ctl put /k v
    fails_with 'needs --to-etcd' migrate "$NEW" "$OLD" --once --replace
    fails_with 'is a quorumfs' migrate "$OLD" "$NEW" --once --replace --to-etcd
    fails_with 'has keys already' migrate "$NEW" "$OLD" --once --to-etcd
    has "$(migrate "$NEW" "$OLD" --once --to-etcd --replace 2>&1)" 'etcdutl snapshot restore'
    same keys "$(keys_of old)" "$(keys_of ctl)"
    same "the queue" "$(old get --prefix /l/ --sort-by CREATE --keys-only | xargs)" '/l/bob /l/ann'
    has "$(old lease list)" 'found 3 leases'
    has "$(old lease timetolive "$bob")" 'TTL(2000s)'
    has "$(old lease timetolive "$idle")" 'TTL(1000s)'
}

# bats test_tags=slow
@test "an etcd that would give a user an empty password is refused" {
    [[ $(etcd --version) == *' 3.4.'* ]] || skip "this etcd takes hashes"
    old_start http
    ctl user add ann:pw
    fails_with 'use etcd 3.5' migrate "$NEW" "$OLD" --once --to-etcd
    same users "$(old user list)" ''
    etcd_end && rm -r "$S/etcd"
    PATH=$("$BATS_TEST_DIRNAME/newer.sh"):$PATH OLD=${OLD#*//} old_start http
    migrate "$NEW" "$OLD" --once --to-etcd
    same "the users of etcd 3.5" "$(old user list)" ann
}

# bats test_tags=slow
@test "a member that hangs is passed over" {
    python3 -c 'import signal, socket; s = socket.create_server(("127.0.0.1", 23999)); print(flush=True); signal.pause()' >"$S/deaf" 3>&- &
    PROXY=$!
    old_start http
    old put /k v
    wait_until 20 test -s "$S/deaf"
    migrate "http://127.0.0.1:23999,$OLD" "$NEW" --once # within less than the minute of a write
    same value "$(ctl get /k --print-value-only)" v
}

@test "a name with a NUL is refused, since its beginning could be another name" {
    old_start http
    old user add eve:pw
    has "$(ETCD=$OLD post auth/role/add '{"name":"root\u0000x"}')" header
    has "$(ETCD=$OLD post auth/user/grant '{"user":"eve","role":"root\u0000x"}')" header
    fails_with 'user or role "root%00x"' migrate "$OLD" "$NEW" --once
    same users "$(ctl user list)" ''
    has "$(ETCD=$OLD post auth/role/delete '{"role":"root\u0000x"}')" header
    migrate "$OLD" "$NEW" --once
    same "after it was deleted in etcd" "$(ctl user list)" eve
}

# bats test_tags=slow
@test "a permission without a key is left behind, and said to be" {
    old_start http
    old put /secret v
    old user add root:top && old user grant-role root root
    old role add r && old user add eve:pw && old user grant-role eve r
    has "$(ETCD=$OLD post auth/role/grant '{"name":"r","perm":{"permType":"READWRITE","range_end":"AA=="}}')" header
    old auth enable
    fails_with 'permission denied' old --user eve:pw get /secret
    has "$(migrate "$OLD" "$NEW" --user root:top --once 2>&1)" '1 of the permissions of the role "r"'
    fails_with 'permission denied' ctl --user eve:pw get /secret
}

# bats test_tags=slow
@test "the move fails if the old revisions overtake the bump" {
    serve_stop
    rm -r "$DIR" && "$QUORUMFS" init "$DIR" --bump-revision 5
    serve_start
    old_start http
    follow "$OLD" "$NEW"
    for _ in {1..12}; do ETCD=$OLD post kv/put '{"key":"aw=="}' >/dev/null; done
    kill -TERM "$MOVER"
    if wait "$MOVER"; then fail "the move has succeeded"; fi
    has "$(cat "$S/out")" 'no longer begins above it'
}

# bats test_tags=long
@test "large values behind small ones are moved, and through etcd's proxy" {
    local proxy
    old_start http
    put_many /a/ 200
    for n in {1..80}; do head -c 1000000 /dev/zero | old put "/b/$n" >/dev/null; done
    proxy=127.0.0.1:$(api_port)
    etcd grpc-proxy start --endpoints "$OLD" --listen-addr "$proxy" --data-dir "$S/proxy" 2>"$S/proxy.log" 3>&- &
    PROXY=$!
    ETCD=$proxy wait_until 20 ctl get ready
    migrate "$OLD" "$NEW" --once
    old del --prefix /b/
    follow "http://$proxy" "$NEW" --replace
    old put /late v
    becomes "a later change" v ctl get /late --print-value-only
    follow_end
    same keys "$(keys_of ctl)" "$(keys_of old)"
}

@test "a cluster with keys is taken only with --replace, which deletes what the etcd lacks" {
    local lease
    old_start http
    old put /both old
    lease=$(ctl lease grant 3000 | cut -d' ' -f2)
    ctl put /both new && ctl put /only v && ctl user add own:pw && ctl role add own
    fails_with 'has keys already, which are the files' migrate "$OLD" "$NEW" --once
    same "after the refusal" "$(ctl get /both --print-value-only)" new
    migrate "$OLD" "$NEW" --once --replace
    same keys "$(keys_of ctl)" "$(keys_of old)"
    same "users and roles" "$(ctl user list && ctl role list)" ''
    has "$(ctl lease timetolive "$lease")" expired
}

# bats test_tags=slow
@test "users with a UID stay, and one that the etcd has too is refused" {
    old_start http
    old put /k v
    serve_stop
    QUORUMFS_ETCD=$NEW daemon_start
    (umask 077 && echo 'kube:0:0:*' >"$MNT/.etcd-users")
    migrate "$OLD" "$NEW" --once --replace
    old user add kube:pw
    fails_with 'has a user "kube", and the new cluster has one with a UID' migrate "$OLD" "$NEW" --once --replace
    holds "$MNT/.etcd-users" 'kube:0:0:*\n'
    sed -i 's/^kube:/local:/' "$MNT/.etcd-users"
    migrate "$OLD" "$NEW" --once --replace
    same "after that line was renamed" "$(cut -d: -f1 "$MNT/.etcd-users" | sort | xargs)" 'kube local'
    daemon_stop
    serve_start
}

# bats test_tags=slow
@test "a move that cannot work says why, and claims no success" {
    old_start http
    old put /k v
    fails_with 'NEW comes second' migrate "$NEW" "$OLD" --once --replace
    fails_with 'the same cluster' migrate "$NEW" "$NEW" --once --replace
    fails_with 'belong to different clusters' migrate "$OLD" "$NEW,$OLD"
    fails_with 'Connection refused' migrate "http://127.0.0.1:$(api_port)" "$NEW"
    fails_with 'a running etcd is given as http://HOST:PORT' migrate "${OLD#*//}" "$NEW"
    fails_with 'bad address' migrate "$OLD" "$ETCD"
    fails_with 'has no https' migrate "$OLD" "$NEW" --cacert "$PKI/ca.pem"
    secure_old
    fails_with 'the move needs root there: see --user' migrate "$OLD" "$NEW"
    fails_with 'the move needs root there: see --user' migrate "$OLD" "$NEW" --user 'ann:gräße'
    fails_with 'invalid user ID or password' migrate "$OLD" "$NEW" --user root:wrong
    same "what was written" "$(ctl get --prefix '' && ctl user list)" ''
    old --user root:top put "/$(printf '%020000d' 0)" v
    fails_with 'cannot write the key "/0000' migrate "$OLD" "$NEW" --user root:top --once
}

# bats test_tags=slow
@test "changes that the etcd has compacted away are found by comparing" {
    old_start http
    old put /a 1 && old put /b 1
    follow "$OLD" "$NEW"
    kill -STOP "$MOVER"
    etcd_end
    OLD=${OLD#*//} old_start http
    old del /a && old put /d 1 && old put /d 2 && old compact 6
    kill -CONT "$MOVER"
    becomes keys "$(keys_of old)" keys_of ctl
    follow_end
    same keys "$(keys_of ctl)" "$(keys_of old)"
}

# bats test_tags=slow
@test "a cluster that has TLS and a root of its own is reached, also when root gets the old password" {
    local new
    old_start http
    old put /app/k v
    secure_old
    ctl user add root:first && ctl user grant-role root root && ctl auth enable
    serve_stop
    new=https://127.0.0.1:$(api_port)
    serve_start --etcd "$new" --etcd-cert "$PKI/server.pem" --etcd-key "$PKI/server.key"
    fails_with 'certificate' migrate "$OLD" "$new" --once --user root:top --to-user root:first
    fails_with 'see --to-user' migrate "$OLD" "$new" --once --user root:top --to-cacert "$PKI/ca.pem"
    migrate "$OLD" "https://127.0.0.1:$(api_port),$new" --once --user root:top \
        --to-cacert "$PKI/ca.pem" --to-user root:first
    same "the key" "$(ETCD=$new ctl --cacert "$PKI/ca.pem" --user root:top get /app/k --print-value-only)" v
}

# bats test_tags=slow
@test "the move fails while a client still writes to the etcd" {
    local writer
    old_start http
    put_many /k 1000
    while [ ! -e "$S/stop" ]; do
        ETCD=$OLD post kv/put '{"key":"L2J1c3k="}' >/dev/null
    done 3>&- &
    writer=$!
    is_refused() { fails_with 'clients still write to the old etcd: "/busy"' migrate "$OLD" "$NEW" --once --replace; }
    wait_until 20 is_refused || { touch "$S/stop" && false; }
    touch "$S/stop" && wait "$writer"
    has "$(migrate "$OLD" "$NEW" --once --replace)" '1001 keys'
}

@test "users and leases that others add to the new side stop the move" {
    stops_at() {
        kill -TERM "$MOVER"
        if wait "$MOVER"; then fail "the move has succeeded"; fi
        has "$(cat "$S/out")" "$1"
    }
    old_start http
    old user add ann:pw
    follow "$OLD" "$NEW"
    ctl user grant-role ann root
    stops_at 'the user or role "ann" is not as it was copied'
    follow "$OLD" "$NEW" --replace
    ctl lease grant 3000
    stops_at 'was granted'
}

# bats test_tags=slow
@test "logins that only the new side had are named, and its root loses a password that the old one lacks" {
    old_start http
    old user add root --no-password && old user grant-role root root
    ctl user add root:temp && ctl user add own:pw && ctl user grant-role root root
    ctl lease grant 600 && ctl auth enable
    run migrate "$OLD" "$NEW" --once --to-user root:temp
    ((status == 0))
    has "$output" 'keeps the leases that it had before the move (1)'
    has "$output" '"own" can still log in'
    has "$output" 'authentication stays enabled'
    fails_with 'authentication failed' ctl --user root:temp get /k
    # Nobody can log in as root now, so etcdctl cannot take the advice.
    fails_with 'user name is empty' ctl auth disable
    "$QUORUMFS" rm .etcd-auth --mount "$DIR"
    ctl get /k
}

# bats test_tags=slow
@test "the way back is refused for a user who does not see all keys" {
    old_start http
    old put /k v
    serve_stop
    chown -R 1500 "$S"
    AS='setpriv --reuid=1500 --regid=1500 --clear-groups' serve_start
    fails_with 'hides keys from this user' setpriv --reuid=1500 --regid=1500 --clear-groups \
        "$QFS_ROOT/bin/quorumfs" migrate "$NEW" "$OLD" --once --replace --to-etcd
    same "the etcd's key" "$(old get /k --print-value-only)" v
    migrate "$NEW" "$OLD" --once --replace --to-etcd
    same "after a move as root" "$(keys_of old)" "$(keys_of ctl)"
}

# bats test_tags=timed
@test "an unlock or a foreign put in the last step fails the move" {
    local lease side before
    has_more_leases_than() { (($(ctl lease list | wc -l) > $1)); }
    old_start http
    lease=$(grant 3000)
    for side in old ctl; do
        ETCD=$OLD get '/v3/lease/grant?[1-1500]' --data '{"TTL":3000}' >/dev/null
        old put /lock/1 '' --lease "$lease"
        follow "$OLD" "$NEW" --replace
        before=$(ctl lease list | wc -l)
        kill -TERM "$MOVER"
        wait_until 20 has_more_leases_than "$before"
        kill -STOP "$MOVER"
        $side del /lock/1
        kill -CONT "$MOVER"
        if wait "$MOVER"; then fail "the move has succeeded"; fi
        has "$(cat "$S/out")" '"/lock/1"'
    done
}
