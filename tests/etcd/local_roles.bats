#!/usr/bin/env bats
# A local client with the UID N acts by the roles of the user uid=N: on three members and a reader.
# shellcheck disable=SC2034,SC2153 # the harness reads and sets these variables

load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/readers

setup_file() {
    created_by_old && api_cluster_file 3 && allow_readers || return 1
    export ER PKI=$QFS_ROOT/pki SOCKET=$QFS_ROOT/socket TLS
    ER=127.0.0.1:$(free_port) TLS=127.0.0.1:$(free_port)
    mkdir "$PKI"
    certificate ca authority
    certificate server server ca
    certificate named uid=1234 ca
    chmod 644 "$PKI"/*
    reader_join r1 "$(reader_line)" --etcd "http://$ER,https://$TLS,unix:$SOCKET" \
        --etcd-ca "$PKI/ca.pem" --etcd-cert "$PKI/server.pem" --etcd-key "$PKI/server.key" >/dev/null
    readers_start r1
    allow_log 'etcd: (refused|\.etcd-)'
}
teardown_file() { readers_end && cluster_file_end; }

# Only root may read the two keys, and the role app allows the first.
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir "$S"
    ctl put "/$T/app/k" v
    ctl put "/$T/secret" s
    ctl role add app
    ctl role grant-permission app readwrite --prefix "/$T/app/"
}
teardown() { rm -f "$M1"/.etcd-* && leave_cluster_test; }

all_have_it() { for id in 1 2 3 r1; do caught_up $id; done; }

give() { # give NAME [ROLE]
    ctl user add "$1" --no-password
    ctl user grant-role "$1" "${2:-app}"
    all_have_it
}

b64() { printf %s "$1" | base64 -w0; }
key() { printf '"key":"%s"' "$(b64 "/$T/$1")"; }
reads() { same "the value" "$(as_user "$1" ctl get "/$T/app/k" --print-value-only)" v; } # reads UID
denied() { fails_with 'permission denied' as_user "$1" ctl "${@:2}"; }                   # denied UID WORD...

# watch_as UID [REVISION]: a watch of the key app/k writes to $S/said. Sets `watcher` to its pid.
watch_as() {
    rm -f "$S/said"
    as_user "$1" post watch "{\"create_request\":{$(key app/k),\"start_revision\":${2:-0}}}" -N >"$S/said" &
    watcher=$!
    wait_until 10 grep -q created "$S/said"
}

@test "a UID has its roles and nothing else, on each member and on a reader" {
    install -m 644 /dev/null "$M1/$T-open"
    as_user 1234 ctl get "/$T-open"
    denied 1234 get "/$T/app/k"
    give uid=1234
    for ETCD in "$E1" "$E2" "$E3" "$ER" "unix://$SOCKET"; do
        reads 1234
        as_user 1234 ctl put "/$T/app/new" "$ETCD"
        denied 1234 get "/$T/secret"
        denied 1234 get "/$T-open"
        denied 1235 get "/$T/app/k"
    done
    same "the new file" "$(stat -c '%u %a' "$M2/$T/app/new")" '0 600'
    has "$("$QUORUMFS" log --last 1 "$M2/$T/app/new")" uid=1234
    fails_with 'Permission denied' setpriv --reuid 1234 cat "$M1/$T/app/k"
}

is_compacted() { fails_with compacted as_user 1234 ctl "$@"; }

@test "a role does not open what has left its range before, however the role comes" {
    local old way
    give uid=1234
    for way in users roles; do
        mv "$M1/.etcd-$way" "$M1/.etcd-aside"
        ctl put "/$T/app/token" TOP-SECRET
        old=$(on 1 rev)
        mv "$M1/$T/app/token" "$M1/$T/token"
        mv "$M1/.etcd-aside" "$M1/.etcd-$way"
        all_have_it
        for ETCD in "$ER" "$E2" "$E1"; do
            is_compacted get --rev "$old" "/$T/app/token"
            is_compacted watch --rev "$old" --prefix "/$T/app/"
            is_compacted watch --rev $((old + 1)) --prev-kv --prefix "/$T/app/"
        done
        has "$(as_user 1234 post kv/txn "{\"success\":[{\"request_put\":{$(key app/x)}},
            {\"request_range\":{$(key app/token),\"revision\":$old}}]}")" compacted
    done
    # Patroni lists anew only when its stream ends.
    has "$(as_user 1234 post watch "{\"create_request\":{$(key app/k),\"start_revision\":$old}}")" \
        "\"compact_revision\":\"$(on 1 rev)\""

    old=$(on 1 rev)
    ctl put "/$T/app/k" later
    same "the value since the role" "$(as_user 1234 ctl get --rev "$old" "/$T/app/k" --print-value-only)" v
    watch_as 1234 "$old"
    wait_until 10 grep -q "$(b64 later)" "$S/said"
    ctl user delete uid=1234
    wait "$watcher"
}

@test "nor what has left it in the revision that gave the role" {
    local old
    give uid=1234
    old=$(on 1 rev)
    ctl user delete uid=1234
    ctl put "/$T/app/token" TOP-SECRET
    within 60 "$QUORUMFS" rollback "$M1" "$old"
    reads 1234
    is_compacted watch --rev "$(on 1 rev)" --prev-kv --prefix "/$T/app/"
}

@test "only the exact name counts, with roles, and with or without a password" {
    local name
    for name in uid=007 uid=+7 'uid= 7' UID=7 uid=7x uid=4294967303 uid= 7; do give "$name"; done
    denied 7 get "/$T/app/k"
    install -m 644 /dev/null "$M1/$T-open"
    ctl user add uid=7:pw
    denied 7 get "/$T/app/k"
    as_user 7 ctl get "/$T-open"
    ctl user grant-role uid=7 app
    reads 7
    denied 8 --user uid=7:pw get "/$T/app/k"
    echo 'uid=9:0:0:*' >>"$M1/.etcd-users"
    denied 9 get "/$T/app/k"
}

@test "no role confines root, and only root gives roles" {
    give uid=0
    same "root's value" "$(ctl get "/$T/secret" --print-value-only)" s
    denied 1234 user add uid=1234 --no-password
    give uid=1234
    denied 1234 user grant-role uid=1234 root
    denied 1234 role grant-permission app read --prefix /
    ctl role add all
    ctl role grant-permission all readwrite --prefix ''
    ctl user grant-role uid=1234 all
    same "the file of users as a key" "$(as_user 1234 ctl get /.etcd-users)" ''
    chmod 666 "$M1/.etcd-users"
    denied 1234 get "/$T/app/k"
}

@test "the role root makes a UID an administrator until it is revoked" {
    give uid=1234
    ctl user grant-role uid=1234 root
    as_user 1234 ctl role add other
    ctl user revoke-role uid=1234 root
    denied 1234 role add third
    reads 1234
}

@test "a certificate with that name gives no roles" {
    local showing=(--cacert "$PKI/ca.pem" --cert "$PKI/named.pem" --key "$PKI/named.key")
    give uid=1234
    ETCD=https://$TLS denied 1235 "${showing[@]}" get "/$T/app/k"
    echo 'ann:5:5:*' >>"$M1/.etcd-users" # from now on certificates count
    all_have_it
    ETCD=https://$TLS denied 1235 "${showing[@]}" get "/$T/app/k"
    ETCD=https://$TLS as_user 1234 ctl "${showing[@]}" get "/$T/app/k"
}

@test "the clients of etcd-user, and a login with that UID, get no roles" {
    give uid=1234
    echo "ann:1234:1234:$(openssl passwd -5 pw)" >>"$M1/.etcd-users"
    denied 1234 --user ann:pw get "/$T/app/k"
    member_end 3
    QUORUMFS_ETCD_USER=1234 members_start 3
    ETCD=$E3 denied 1235 get "/$T/app/k"
    member_end 3
}

@test "while authentication is enabled, a local client has to log in" {
    give uid=1234
    ctl user add root:top
    ctl user grant-role root root
    watch_as 1234
    ctl auth enable
    wait "$watcher"
    has "$(tail -1 "$S/said")" 'call again'
    fails_with 'user name is empty' as_user 1234 ctl get "/$T/app/k"
    ctl --user root:top auth disable
    reads 1234
}

@test "a watch outlasts other changes of users, and ends with its role, on a member and a reader" {
    local way
    for way in "$E2 user revoke-role uid=1234 app" "$ER user delete uid=1234" \
        "$E3 role revoke-permission app --prefix /$T/app/"; do
        ctl user delete uid=1234 || true
        give uid=1234
        ETCD=${way%% *} watch_as 1234
        give "other$RANDOM"
        ctl put "/$T/app/k" before
        wait_until 10 grep -q "$(b64 before)" "$S/said"
        # shellcheck disable=SC2086 # words
        ctl ${way#* }
        ctl put "/$T/app/k" later
        wait_until 10 grep -Eq 'call again|permission denied' "$S/said"
        same "later values" "$(grep -c "$(b64 later)" "$S/said")" 0
    done
    member_end 3 # that ends the last stream, which has only lost its watcher
    wait "$watcher" || true
}

# bats test_tags=slow
@test "a member of 0.11.0 ignores the role, and shows only the inode of a key that blocks a client" {
    local old
    old=$("$QFS_LIB/release.sh" e5b3edb0)
    member_end 3
    QFS_FAILPOINTS=0 QUORUMFS=$old members_start 3
    give uid=1234
    reads 1234
    ETCD=$E3 denied 1234 get "/$T/app/k"
    ETCD=$E3 denied 1234 get "/$T/secret"

    install -d -o 1235 -m 700 "$M1/$T-own"
    install -m 600 /dev/null "$M3/$T-own/k"
    denied 1235 get "/$T-own/k"
    wait_until 10 says 3 "member 1: the key with inode $(stat -c %i "$M1/$T-own/k") blocks"
    rm -r "$M1/$T-own"
    member_end 3
}

@test "an open connection gets and loses a role with its next call, and the lease goes with the role" {
    ctl user add uid=1234 --no-password
    all_have_it
    K=/$T/app ETCD=$E2 MNT=$M2 ADMIN=$E1 within 60 "$DEBIAN_PYTHON" -B \
        "$BATS_TEST_DIRNAME/local_roles.py" 3>&-
}
