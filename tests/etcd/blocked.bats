#!/usr/bin/env bats
# `status` tells of a key that blocks a client. The client has the UID 1234, and uses member 1.
# shellcheck disable=SC2034,SC2153 # the harness reads and sets these variables

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { api_cluster_file 3 && allow_log 'etcd: \.etcd-'; }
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
    cd / && rm -rf "${M1:?}/$T" "$M1/$T"-* "$M1"/.etcd-* "$M1/@"
    chmod 755 "$M1"
    is_healthy && leave_cluster_test
}

client() { as_user 1234 ctl "$@"; }
is_denied() { fails_with 'permission denied' client "$@"; }
as_client() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }
status_of() { within 30 "$QUORUMFS" status "$QFS_ROOT/m$1" "${@:2}"; }
is_healthy() { for id in 1 2 3; do status_of $id --wait >/dev/null || return 1; done; }

# names KEY [MEMBER]: `status` comes to fail, and to name the key.
names() { wait_until 10 fails_with "the key \"$1\" blocks etcd's client with uid 1234" status_of "${2:-1}"; }
says_that() { wait_until 10 fails_with "$1" status_of 1; }
is_denied_and() { is_denied get --prefix "$1" && "${@:2}"; } # is_denied_and PREFIX COMMAND...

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
    same "the lines about keys" "$(grep -c ' blocks ' "$M1/.quorum/health")" 1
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
    wait_until 30 is_denied_and /k fails_with 'the key "/key" blocks' within 30 "$QUORUMFS" status "$DIR"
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

give_role() {
    ctl role add app
    ctl role grant-permission app read --prefix "/$T/"
    ctl user add uid=1234 --no-password
    ctl user grant-role uid=1234 app
}

@test "a role for the client ends it" {
    cp config config.bak
    is_denied get --prefix "/$T/"
    names "/$T/config.bak"
    give_role
    is_healthy
    client get --prefix "/$T/"
}

@test "a client that logs in is named if root takes the prefix in which it has written" {
    (umask 077 && echo "pat:1234:1234:$(openssl passwd -5 pw)" >"$M1/.etcd-users")
    ctl put "/$T/a" "not the client's"
    give_role
    chown -R root: "$M1/$T"
    fails_with 'permission denied' ctl --user pat:pw get --prefix "/$T/"
    says_that "the prefix \"/$T/\" blocks etcd's client with uid 1234"
    chown -R 1234 "$M1/$T"
    is_healthy
}

@test "users and roles that all may read count while they have no password" {
    give_role
    chown -R root: "$M1/$T"
    chmod 644 "$M1"/.etcd-{users,roles}
    client get --prefix "/$T/"
    ctl user add ann --no-password
    fails_with 'others could read' ctl user add bob:pw
    client get --prefix "/$T/"
    is_healthy
}

@test "users and roles that are ignored are named, though no client calls" {
    local file
    give_role
    ctl user add bob:pw
    chmod 644 "$M1/.etcd-users"
    says_that '.etcd-users is ignored: others may read or write it; chmod 600 fixes that'
    for file in .etcd-users .etcd-roles; do
        install -m 600 -o 1235 "$M1/$file" "$M1/$T-new" && mv "$M1/$T-new" "$M1/$file"
        says_that "$file is ignored: it belongs neither to root"
        chown 0 "$M1/$file"
        echo 'a wrong line' >>"$M1/$file"
        says_that "a line of $file is ignored"
        sed -i '$d' "$M1/$file"
        is_healthy
    done
    chmod 777 "$M1"
    says_that '.etcd-roles is ignored: others may replace it'
}

@test "a user cannot make it fail by a file of users or roles" {
    chmod 1777 "$M1"
    as_client touch "$M1/.etcd-users"
    as_client mkdir "$M1/.etcd-roles"
    nothing_is_named
    chmod 777 "$M1"
    install -m 600 /dev/null "$M1/$T-roots"
    as_client mv "$M1/$T-roots" "$M1/.etcd-users"
    nothing_is_named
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
    is_denied get --prefix "/$T-shared/"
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
@test "a client that keeps trying is named, but not for a put or for a prefix that is closed to it" {
    (umask 022 && mkdir -p "$M1/@/web" "$M1/$T-dns" && echo v | tee "$M1/$T-dns/open" >"$M1/@/web/a")
    (umask 077 && mkdir "$M1/@/web/new" "$M1/$T-dns/com" "$M1/@/closed" "$M1/$T-closed")
    (umask 077 && echo v | tee "$M1/@/web/new/rule" "$M1/@/closed/k" >"$M1/$T-closed/k")
    all_try() {
        is_denied put "/$T-dns/open" w && is_denied get --prefix closed/ &&
            is_denied get "/$T-closed/k" && is_denied get --prefix web/ &&
            is_denied get --prefix "/$T-dns/com/$((++names_asked))/"
        grep -q "the prefix \"/$T-dns/com/\" blocks" "$M1/.quorum/health"
    }
    wait_until 30 all_try
    names web/new/rule
    same "the lines about keys" "$(grep -c ' blocks ' "$M1/.quorum/health")" 2
}

# bats test_tags=slow
@test "it is named for as long as it tries, however old the key is, also after an edit and a restart" {
    local since
    needs_failpoints
    install -d -m 755 "$M1/$T-open"
    (umask 077 && echo v >"$M1/$T-open/secret")
    member_end 1
    QUORUMFS_FAILPOINTS=etcd.blocked.soon=error members_start 1 # ten minutes are six seconds
    since=$SECONDS
    is_named_late() { is_denied_and "/$T-open/" fails_with secret status_of 1 && ((SECONDS > since + 7)); }
    wait_until 30 is_named_late
    echo w >"$M1/$T-open/secret"
    wait_until 30 is_named_late
    is_healthy

    cp "$M1/$T/config" "$M1/$T/config.bak"
    wait_until 30 is_denied_and "/$T/" fails_with config.bak status_of 1
    is_healthy
    wait_until 30 is_denied_and "/$T/" fails_with config.bak status_of 1
    member_end 1
    members_start 1
}
