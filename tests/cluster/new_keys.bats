#!/usr/bin/env bats
# New keys of a member stop no token, unless the command has named it before.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers

start_members() {
    cluster_file "$1"
    allow_log 'a write was refused file="members/1/key"'
    cd "$QFS_ROOT" || return 1
    echo v >"$M1/k"
}
teardown() { cluster_file_end; }

token() { quorumfs token "$@" --mount "$M1"; }
create() { token create "$1" --read k -o "$1.token" "${@:2}"; }
works() { same "k by $1" "$(quorumfs get k --token-file "$1.token")" v; }
key() { cat "$M1/.quorum/members/1/key"; }
all_have_applied() { (($(sort -n "$M1"/.quorum/members/[123]/applied | head -1) >= $1)); }

rotate() { # rotate TIMES [OPTION]
    for _ in $(seq "$1"); do rotate_key "$M1" "${@:2}" || return 1; done
}

is_refused() {
    local old
    old=$(key)
    ends_with 1 "$1" quorumfs member rotate-key "$M1"
    same key "$(key)" "$old"
}

@test "the files of access tokens and join tokens outlive new keys and restarts" {
    start_members 1
    create ci
    quorumfs member add --mount "$M1" --reader -o join.token
    for _ in 1 2 3; do
        rotate 2
        member_stop 1
        members_start 1
        works ci
    done
    quorumfs join "$QFS_ROOT/reader" join.token
}

@test "the tokens that a dropped key may stop are named first, and the remedy works" {
    local name join
    start_members 1
    for name in ci edited rotated; do create $name; done
    create via --via "$(cat "$M1/.quorum/members/1/address")"
    quorumfs member add --mount "$M1" --reader -o join.token
    join=$(token list | grep -o 'join-[0-9a-f]*')
    rotate 6 # a member of a list begins with two keys
    create young
    token rotate rotated --grace 0s -o rotated.token
    sed -i '$a# a comment' "$M1/.quorum-parts/edited"
    member_stop 1
    members_start 1
    is_refused "access tokens ci, edited; replace the join tokens $join; then run"
    works ci
    quorumfs invite "$M1" --members >>ci.token
    rotate 2 --force
    for name in ci rotated via young; do works $name; done
    fails_with 'its key is not that of member 1' quorumfs get k --token-file edited.token
    token revoke "$join"
    token revoke edited
    quorumfs compact "$(on 1 rev)" --mount "$M1"
    is_refused 'access tokens ci, rotated, young; then run' # only history tells their age
    for name in {1..8}; do create "$(printf 'z%059d' "$name")"; done
    is_refused '4 and 4 more (see quorumfs token list); then run'
}

@test "where tokens are rotated too, there is no limit" {
    start_members 1
    create ci
    for _ in 1 2 3 4; do
        token rotate ci --grace 0s -o ci.token
        rotate 3
        works ci
    done
}

@test "after a restart, only the keys that an offline member has missed count against the limit" {
    local missed=0
    start_members 3
    for _ in {1..7}; do
        rotate 1
        wait_until 30 all_have_applied "$(said_by 1 applied)"
    done
    member_stop 3
    member_stop 1
    members_start 1
    rotate 1
    while ((++missed < 8)) && rotate 1; do :; done
    member_stop 1
    members_start 1
    is_refused 'start those that are offline'
    member_stop 2
    members_start 3
    write_on 3 k "member 3 still knows member 1"
}
