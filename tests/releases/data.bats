#!/usr/bin/env bats
# What an earlier release has stored opens whole. QFS_RELEASE is its commit, by default that of 0.4.1.
# bats file_tags=slow
# shellcheck disable=SC2034,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load old

RELEASE=${QFS_RELEASE:-$RELEASE_OF_LEVEL_6}

setup() {
    OLD=$(program_of "$RELEASE")
    enter_own_cluster 3
    [ "$RELEASE" != 5760ea9 ] || CLUSTER_KEY='' # it has no TLS
}
teardown() { leave_own_cluster; }

fill() { # fill MOUNT
    mkdir -p "$1/old/app" "$1/old/empty" "$1/@"
    echo one >"$1/old/app/conf"
    echo two >"$1/old/app/conf"
    echo bare >"$1/@/bare"
    echo gone >"$1/old/gone"
    mkdir "$1/.quorum/bookmarks/before"
    BEFORE=$(<"$1/.quorum/revision")
    rm "$1/old/gone"
    head -c 700000 /dev/urandom >"$1/old/app/large"
    chown 1234:27 "$1/old/app/large"
    chmod 640 "$1/old/app/large"
    setfattr -n user.note -v kept "$1/old/app/large"
    ln -s conf "$1/old/app/link"
    echo x >"$1/old/app/.hidden"
    echo 3G >"$1/.quorum/config/quota"
}

listed() { # listed MOUNT: the tree, its history and a setting
    (
        cd "$1" || exit 1
        find old @ -printf '%p %y %m %U %G %l %T@\n' | sort
        find old @ -type f -exec cksum {} + | sort
        getfattr --only-values -n user.note old/app/large
        fact old/app/conf version
        cat .quorum/history/old/app/conf/* ".quorum/at/$BEFORE/old/gone" .quorum/config/quota
    )
}

restores_whole() { # restores_whole SOURCE NAME LISTING
    local DIR=$QFS_ROOT/$2 MNT=$QFS_ROOT/$2-mount
    within 60 "$QUORUMFS" check "$1"
    within 60 "$QUORUMFS" restore "$1" "$DIR"
    daemon_start
    same "the tree from $1" "$(listed "$MNT")" "$3"
    echo new >"$MNT/new"
    daemon_stop
}

@test "its data directories and its backup open whole, at level 7" {
    local id before
    by "$OLD" cluster_init
    by "$OLD" members_start
    wait_all_serve
    fill "$M1"
    before=$(listed "$M1")
    within 60 cp "$M1/.quorum/snapshot.db" backup.db
    member_end 1
    member_kill 2
    member_kill 3
    restores_whole backup.db from-backup "$before"
    restores_whole d1 from-directory "$before"

    members_start
    all_say 'level: 7'
    for id in $(members); do same "the tree on member $id" "$(listed "m$id")" "$before"; done
    [ -d "$M1/.quorum/bookmarks/before" ]
    write_on 2 new after
    everywhere new after
    wait_until 120 all_say 'checksums: yes'
    wait_until 30 hashes_agree
    all_killed
    for id in $(members); do within 60 "$QUORUMFS" check "d$id"; done
}

@test "its files are keys of etcd from the first moment" {
    by "$OLD" daemon_start
    fill "$MNT"
    daemon_stop
    ETCD=127.0.0.1:$(api_port)
    QUORUMFS_ETCD=http://$ETCD daemon_start
    same "a value" "$(ctl get --print-value-only /old/app/conf)" two
    same "a key without a slash" "$(ctl get --print-value-only bare)" bare
    same "the keys" "$(ctl get --prefix --keys-only /old/ | xargs)" '/old/app/conf /old/app/large'
    has "$(ctl get /old/app/conf -w fields)" "\"Version\" : $(fact "$MNT/old/app/conf" version)"$'\n'
    daemon_stop
}

@test "its users with passwords log in, and get roles beside them" {
    local token expected='invalid auth token'
    [[ $RELEASE != @(5760ea9|d69fadb|92a5e81|da2453e) ]] || skip "that release has no passwords"
    allow_log 'etcd: refused'
    ETCD=127.0.0.1:$(api_port)
    QUORUMFS_ETCD=http://$ETCD by "$OLD" daemon_start
    install -d -o 1234 -m 700 "$MNT/app"
    (umask 077 && printf '%s\n' "root:0:0:$(openssl passwd -6 top)" "a:b%20:1234:1234:$(openssl passwd -5 pw)" \
        "ann:1234:1234,27:$(openssl passwd -6 pw)" >"$MNT/.etcd-users")
    ctl --user ann:pw put /app/conf old
    ctl --user root:top put /secret v
    token=$(token_of ann pw)
    # A raise of the level ends the auth tokens, and clients log in again.
    (($(<"$MNT/.quorum/config/level") < 7)) || expected='"revision"'
    daemon_stop
    QUORUMFS_ETCD=http://$ETCD daemon_start
    same "the old value" "$(ctl --user ann:pw get /app/conf --print-value-only)" old
    ctl --user 'a:b%20' --password pw put /app/conf new
    same "its owner" "$(stat -c %u "$MNT/app/conf")" 1234
    fails_with 'permission denied' ctl --user ann:pw get /secret
    fails_with 'invalid user ID or password' ctl --user ann:top get /app/conf
    has "$(post kv/range '{"key":"AA=="}' -H "Authorization: $token")" "$expected"
    ctl --user root:top user add bob:pw
    ctl --user root:top user grant-role bob root
    ctl --user root:top auth enable
    same "with a role" "$(ctl --user bob:pw get /secret --print-value-only)" v
    same "with a UID" "$(ctl --user ann:pw get /app/conf --print-value-only)" new
    daemon_stop
    within 60 "$QUORUMFS" check "$DIR"
}
