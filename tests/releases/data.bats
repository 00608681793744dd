#!/usr/bin/env bats
# What an earlier release has stored opens whole. QFS_RELEASE is its version, by default 0.4.1.
# bats file_tags=slow
# shellcheck disable=SC2034,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/commands
load old
load stored

RELEASE=${QFS_RELEASE:-0.4.1}

setup() { enter_own_cluster 3; }
teardown() {
    [ ! -e "$QFS_ROOT/faketime-files" ] || xargs rm -f <"$QFS_ROOT/faketime-files"
    leave_own_cluster
}

is_whole() { same "the tree on $1" "$(tree_listing "$1" "$(<revision)")" "$(<listing)"; } # is_whole MOUNT

restores_whole() { # restores_whole SOURCE NAME
    local DIR=$QFS_ROOT/$2 MNT=$QFS_ROOT/$2-mount
    quorumfs check "$1"
    quorumfs restore "$1" "$DIR"
    daemon_start
    is_whole "$MNT"
    echo new >"$MNT/new"
    daemon_stop
}

@test "its data directories and its backup open whole, at level 7 or its own, and at level 9" {
    local id level=7
    ! printf '%s\n' 0.11.0 "$RELEASE" | sort -VC || level=8
    unpack_cluster "data-$RELEASE" cluster
    restores_whole backup.db from-backup
    restores_whole d1 from-directory

    members_start
    all_say "level: $level"
    for id in $(members); do is_whole "m$id"; done
    [ -d "$M1/.quorum/bookmarks/before" ]
    write_on 2 new after
    everywhere new after
    wait_until 120 all_say 'checksums: yes'
    wait_until 30 hashes_agree

    wait_until 60 quorumfs config set level 9 --mount m1
    wait_until 30 all_say 'level: 9'
    is_whole m3
    all_killed
    for id in $(members); do quorumfs check "d$id"; done
}

files_are_keys() {
    unpack "data-$RELEASE" lone
    daemon_start
    same "a value" "$(ctl get --print-value-only /old/app/conf)" two
    same "a key without a slash" "$(ctl get --print-value-only bare)" bare
    same "the keys" "$(ctl get --prefix --keys-only /old/ | xargs)" '/old/app/conf /old/app/large'
    has "$(ctl get /old/app/conf -w fields)" "\"Version\" : $(fact "$MNT/old/app/conf" version)"$'\n'
    daemon_stop
    rm -r "$DIR"
}

starts_at() { # starts_at SECONDS: the daemon's clock goes back to that time
    local -x QFS_PROGRAM=$QUORUMFS FAKETIME_TIMESTAMP_FILE=$QFS_ROOT/clock
    printf '%+d\n' $(($1 - EPOCHSECONDS)) >clock
    QUORUMFS=$QFS_LIB/../fault/cluster/faketime.sh daemon_start
}

users_log_in() {
    local expected='invalid auth token'
    allow_log 'etcd: refused'
    unpack "data-$RELEASE" users
    # A raise of the level ends the auth tokens, and clients log in again.
    ! printf '%s\n' 0.5.0 "$RELEASE" | sort -VC || expected='"revision"'
    starts_at "$(stat -c %Y token)" # a token lasts an hour
    same "the old value" "$(ctl --user ann:pw get /app/conf --print-value-only)" old
    same "a deleted key" "$(ctl --user root:top get --prefix /d --keys-only)" ''
    same "its history" "$(ctl --user root:top get --prefix /d --rev "$(<revision)" | xargs)" '/deleted once'
    ctl --user 'a:b%20' --password pw put /app/conf new
    same "its owner" "$(stat -c %u "$MNT/app/conf")" 1234
    fails_with 'permission denied' ctl --user ann:pw get /secret
    fails_with 'invalid user ID or password' ctl --user ann:top get /app/conf
    has "$(post kv/range '{"key":"AA=="}' -H "Authorization: $(<token)")" "$expected"
    ctl --user root:top user add bob:pw
    ctl --user root:top user grant-role bob root
    ctl --user root:top auth enable
    same "with a role" "$(ctl --user bob:pw get /secret --print-value-only)" v
    same "with a UID" "$(ctl --user ann:pw get /app/conf --print-value-only)" new
    daemon_stop
    quorumfs check "$DIR"
}

@test "its files are keys of etcd from the first moment, and its users with passwords log in" {
    ETCD=127.0.0.1:$(api_port)
    export QUORUMFS_ETCD=http://$ETCD
    files_are_keys
    if has_passwords "$RELEASE"; then users_log_in; fi
}
