#!/usr/bin/env bats
# `status` tells of a key that blocks a client. The client has the UID 1234, and uses member 1.
# shellcheck disable=SC2034,SC2153 # the harness reads and sets these variables

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { api_cluster_file 3; }
teardown_file() { cluster_file_end; }

setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir "$S"
    install -d -o 1234 -m 700 "$M1/$T"
    client put "/$T/config" v
    cd "$M1/$T" || return 1
}

teardown() {
    cd / && rm -rf "${M1:?}/$T" "$M1/$T"-* "$M1"/.etcd-*
    is_healthy && leave_cluster_test
}

client() { as_user 1234 ctl "$@"; }
is_denied() { fails_with 'permission denied' client "$@"; }
as_client() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }
status_of() { within 30 "$QUORUMFS" status "$QFS_ROOT/m$1" "${@:2}"; }
is_healthy() { for id in 1 2 3; do status_of $id --wait >/dev/null || return 1; done; }

# names KEY [MEMBER]: `status` comes to fail, and to name the key.
names() { wait_until 10 fails_with "the key \"$1\" blocks etcd's client with uid 1234" status_of "${2:-1}"; }

# watch_prefix PREFIX: returns when the client's etcdctl has seen an event. Sets `watcher` to its pid.
watch_prefix() {
    client watch --prefix "$1" --rev "$(on 1 rev)" >"$S/said" 2>&1 &
    watcher=$!
    wait_until 10 grep -q PUT "$S/said"
}

is_canceled() {
    local status=0
    wait "$watcher" || status=$?
    same "the status of etcdctl" $status 5
    has "$(<"$S/said")" 'watch was canceled'
}

# Clients are looked at in turn. So when a new one is named, all earlier ones have been judged.
nothing_is_named() {
    install -d -o 1234 "$M1/$T-last"
    install -m 600 /dev/null "$M1/$T-last/k"
    is_denied get "/$T-last/k"
    names "/$T-last/k"
    same "the lines about keys" "$(grep -c 'the key' "$M1/.quorum/health")" 1
    rm -r "$M1/$T-last"
    is_healthy
}

@test "root's copy beside a watch cancels it, and each member names the key until it is gone" {
    watch_prefix "/$T/"
    cp "$M2/$T/config" "$M2/$T/config.bak"
    is_canceled
    for id in 1 2 3; do names "/$T/config.bak" $id; done
    same "the metric" "$(series quorumfs_healthy)" 0
    mv config.bak config.old
    names "/$T/config.old"
    chown 1234 config.old
    is_healthy
}

@test "a member with a blocked client stays in service" {
    cp config config.bak
    is_denied get --prefix "/$T/"
    names "/$T/config.bak"
    status_of 1 --wait --majority
    for page in health readyz readyz/voter livez; do get "/$page" --fail; done
    ctl endpoint health
    same alarms "$(ctl alarm list)" ''
}

@test "other users get only the inode, and a name cannot forge a line" {
    local name=$'hidden\n"ok\e'
    install -m 600 /dev/null "$name"
    is_denied get --prefix "/$T/"
    for id in 1 2; do
        names "/$T/hidden%0A%22ok%1B" $id
        setpriv --reuid 1235 cat "$QFS_ROOT/m$id/.quorum/health" >"$S/health"
        has "$(<"$S/health")" "the key with inode $(stat -c %i "$name") blocks"
        same "lines with the name" "$(grep -c "hidden\|$T" "$S/health")" 0
    done
}

@test "a member without a mount names the key too" {
    local DIR=$S/data MNT=$S/serve ETCD
    ETCD=127.0.0.1:$(api_port)
    serve_start
    ctl put /key v
    is_denied get --prefix /k
    wait_until 10 fails_with 'the key "/key" blocks' within 30 "$QUORUMFS" status "$DIR"
    serve_stop
}

@test "a key in a closed directory, one that cannot be got, and one that cannot be put are named" {
    (umask 077 && mkdir old && cp config old)
    is_denied get --prefix "/$T/"
    names "/$T/old/config"
    rm -r old
    is_healthy

    (umask 022 && echo new >t && mv t config)
    client get --prefix "/$T/"
    is_denied put "/$T/config" w
    wait_until 10 fails_with "\"/$T/config\" blocks etcd's client with uid 1234, which may not write" status_of 1
    chmod 602 config
    is_healthy
    is_denied get "/$T/config"
    names "/$T/config"
}

@test "a role for the client ends it" {
    cp config config.bak
    is_denied get --prefix "/$T/"
    names "/$T/config.bak"
    ctl role add app
    ctl role grant-permission app read --prefix "/$T/"
    ctl user add uid=1234 --no-password
    ctl user grant-role uid=1234 app
    is_healthy
    client get --prefix "/$T/"
}

@test "root's sed -i and an editor's files neither cancel a watch nor count" {
    watch_prefix "/$T/"
    sed -i s/v/w/ config
    (umask 077 && echo v | tee .config.swp config~ '#config#')
    rm '#config#'
    client put "/$T/last" v
    wait_until 10 grep -q last "$S/said"
    nothing_is_named
    cp config config.bak
    is_canceled
}

@test "a user cannot make it fail by hiding a key, by moving a secret, or by asking for one" {
    as_client install -m 0 /dev/null own
    is_denied get --prefix "/$T/"
    nothing_is_named
    rm own

    install -d -m 777 "$M1/$T-shared"
    install -m 600 /dev/null "$M1/$T-shared/secret"
    is_denied get "/$T-shared/secret"
    is_denied put "/$T-shared/secret" v
    nothing_is_named
    as_client mv "$M1/$T-shared/secret" .
    is_denied get --prefix "/$T/"
    nothing_is_named

    ctl put "/$T-shared/closed/k" v
    chmod 700 "$M1/$T-shared/closed"
    is_denied get --prefix "/$T-shared/"
    is_denied get --prefix "/$T-shared/closed/"
    nothing_is_named
}

is_denied_and() { is_denied get --prefix "$1" && "${@:2}"; } # is_denied_and PREFIX COMMAND...

@test "a new key in a directory of others is named, until that directory is closed" {
    install -d -m 755 "$M1/$T-open"
    install -m 644 /dev/null "$M1/$T-open/route"
    watch_prefix "/$T-open/"
    install -m 600 /dev/null "$M1/$T-open/secret"
    is_canceled
    names "/$T-open/secret"
    chmod 700 "$M1/$T-open"
    is_healthy
}

# bats test_tags=slow
@test "there it counts only while it is new, and no key counts after its client has given up" {
    needs_failpoints
    member_end 1
    QUORUMFS_FAILPOINTS=etcd.blocked.soon=error members_start 1
    install -d -m 755 "$M1/$T-open"
    (umask 077 && echo v >"$M1/$T-open/secret")
    rewritten_and_healthy() { is_denied get --prefix "/$T-open/" && echo v >"$M1/$T-open/secret" && status_of 1; }
    is_healthy
    wait_until 30 rewritten_and_healthy

    cp "$M1/$T/config" "$M1/$T/config.bak"
    wait_until 30 is_denied_and "/$T/" fails_with config.bak status_of 1
    is_healthy
    wait_until 30 is_denied_and "/$T/" fails_with config.bak status_of 1
    member_end 1
    members_start 1
}
