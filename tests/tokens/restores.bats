#!/usr/bin/env bats
# All members are lost, and the machines with a token are not touched.
# shellcheck disable=SC2016,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load ../releases/old
load tokens

# begin SIZE: each case has a cluster of its own, since it ends it.
begin() {
    enter_own_cluster "$1"
    allow_log 'parts: |peer: |restore: |restored elsewhere'
    cluster_init && members_start && wait_all_serve && enter_token_test || return 1
    ADDRESS=$(<"$M1/.quorum/members/1/address")
    cp "$QFS_ROOT/d1/member.pem" saved.pem
}
teardown() {
    [ ${#jobs[@]} = 0 ] || { kill "${jobs[@]}"; wait "${jobs[@]}"; } 2>/dev/null || true
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail -n 30 "$S/out" || true
    leave_own_cluster
}

# restore_as N OPTION...: a new cluster at member 1's address, mounted where member N would be.
restore_as() {
    quorumfs restore "$S/backup.db" "$QFS_ROOT/d$1" --listen "$ADDRESS" "${@:2}" &&
        members_start "$1" && cd "$S" || return 1
}

lose_all() { quorumfs backup "$M1" backup.db && all_killed && cd "$S" || return 1; }

# outlive_two_restores N: so many followers, each with a token of its own.
outlive_two_restores() {
    local i
    for i in $(seq "$1"); do
        quorumfs token create "web$i" --read "$T/nginx" --mount "$M1" >"line$i" && chown 54321 "line$i"
        start_stranger follow "$T/nginx" "live$i" --token-file "line$i"
    done
    for i in $(seq "$1"); do live=live$i has conf 1; done
    lose_all
    restore_as 4 --member-key "$S/saved.pem"
    write_on 4 "$T/nginx/conf" 2
    for i in $(seq "$1"); do live=live$i has conf 2; done
    wait_until 60 quorumfs rollout "$QFS_ROOT/m4/$T/nginx"

    quorumfs backup "$QFS_ROOT/m4" backup.db
    member_kill 4
    restore_as 5 --member-key "$QFS_ROOT/d4/member.pem"
    write_on 5 "$T/nginx/conf" 3
    for i in $(seq "$1"); do live=live$i has conf 3; done
    same 'a new command' "$(stranger get "$T/nginx/conf" --token-file line1)" 3
    wait_until 60 quorumfs rollout "$QFS_ROOT/m5/$T/nginx"
}

@test "followers outlive a restore with a member's key, and a second one" {
    begin 1
    outlive_two_restores 2
}

# bats test_tags=slow
@test "twenty of them outlive the loss of three members" {
    begin 3
    outlive_two_restores 20
}

# The second restore gives other contents the same revisions, and the old cluster has lower ones.
@test "a follower also goes on if the restore is done again, or is given up" {
    begin 1
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --token-file line
    has conf 1
    lose_all
    for id in 4 5; do
        restore_as "$id" --member-key saved.pem
        write_on "$id" "$T/nginx/conf" "$id"
        has conf "$id"
        member_kill "$id" && cd "$S"
    done
    members_start 1
    has conf 1
    write_on 1 "$T/nginx/conf" 2
    has conf 2
    wait_until 60 quorumfs rollout "$M1/$T/nginx"
}

@test "a token outlives a restore although the member has had as many keys as it can show" {
    local m4
    begin 1
    m4=$QFS_ROOT/m4
    allow_log 'a write was refused file="members/1/key"'
    make_token --read "$T/nginx"
    for _ in {1..6}; do rotate_key "$M1"; done
    fails_with 'would drop its oldest key' quorumfs member rotate-key "$M1"
    lose_all
    restore_as 4 --member-key "$QFS_ROOT/d1/member.pem" 2>said
    same warnings "$(grep -c 'will not show' said)" 0
    same 'after the restore' "$(stranger get "$T/nginx/conf" --token-file line)" 1
    for _ in {1..7}; do rotate_key "$m4"; done
    member_stop 4 && members_start 4 && cd "$S" || return 1
    same 'after seven more keys' "$(stranger get "$T/nginx/conf" --token-file line)" 1
    fails_with 'would drop its oldest key' quorumfs member rotate-key "$m4"

    quorumfs backup "$m4" backup.db
    quorumfs restore backup.db full --member-key "$QFS_ROOT/d4/member.pem" 2>said
    grep 'will not show the oldest one' said
    rotate_key "$m4" --force
    same certificates "$(grep -c 'BEGIN CERTIFICATE' "$QFS_ROOT/d4/member.pem")" 8
    quorumfs restore backup.db cut --member-key "$QFS_ROOT/d4/member.pem" 2>said
    grep 'will not show the oldest one' said
}

# Each of these keys still has a certificate of member 1 behind its own.
@test "the key of a member that was removed or has rotated it since is refused" {
    local id
    begin 1
    allow_log '2 voters tolerate'
    for id in 2 3; do
        quorumfs member add -o "join$id" --mount "$M1"
        quorumfs join "$QFS_ROOT/d$id" "join$id" --listen "127.0.0.1:$(free_port)"
        members_start "$id" && cd "$S" || return 1
        cp "$QFS_ROOT/d$id/member.pem" "old$id.pem"
    done
    wait_until 60 quorumfs status "$M1" --wait
    quorumfs member rotate-key --mount "$QFS_ROOT/m2"
    wait_until 60 eval "! cmp -s old2.pem '$QFS_ROOT/d2/member.pem'"
    member_kill 3 && cd "$S" || return 1
    quorumfs member remove 3 --mount "$M1"
    make_token --read "$T/nginx"
    cp "$QFS_ROOT/d2/member.pem" new2.pem
    quorumfs backup "$M1" backup.db
    member_kill 2
    all_killed && cd "$S" || return 1
    fails_with 'its key is not that of member 2' quorumfs restore backup.db new --member-key old2.pem
    fails_with 'member 3 was removed' quorumfs restore backup.db new --member-key old3.pem
    restore_as 4 --member-key new2.pem
    same 'by the token' "$(stranger get "$T/nginx/conf" --token-file line)" 1
}

@test "a backup alone makes no member, and rollout names who is cut off" {
    begin 1
    make_token --read "$T/nginx"
    quorumfs token create elsewhere --read "$T/db" --mount "$M1" >/dev/null
    quorumfs config set name prod --mount "$M1"
    lose_all
    quorumfs init other --closed yes --listen "$ADDRESS"
    fails_with 'no member of that cluster had the key' \
        quorumfs restore backup.db new --member-key other/member.pem
    fails_with 'has no key of a member' quorumfs restore backup.db new --member-key line
    fails_with 'No such file' quorumfs restore backup.db new --member-key missing.pem
    fails_with 'member-key' quorumfs restore backup.db new --member-key ''
    absent new/quorumfs.db

    restore_as 4
    same name "$(said_by 4 name)" none
    fails_with 'no member serves this token' stranger get "$T/nginx/conf" --token-file line
    run quorumfs rollout "$QFS_ROOT/m4/$T/nginx"
    [[ $status == 1 && $output == *"\"$T\" has not been used since"* && $output != *elsewhere* ]]
    quorumfs invite "$QFS_ROOT/m4" --members >>line
    stranger follow "$T/nginx" live --token-file line --once
    wait_until 60 quorumfs rollout "$QFS_ROOT/m4/$T/nginx"
}

# bats test_tags=slow
@test "the old cluster takes no token once it has met the new one" {
    begin 3
    make_token --read "$T/nginx" --publish "$T/nginx"
    lose_all
    restore_as 4 --member-key "$S/saved.pem"
    members_start 2 3
    cd "$S"
    wait_until 60 says 2 'restored elsewhere'
    wait_until 60 says 3 'restored elsewhere'
    fails_with 'restored elsewhere' quorumfs status "$M2"
    stranger put "$T/nginx/conf" new --token-file line
    same 'both clusters' "$(cat "$QFS_ROOT/m4/$T/nginx/conf") $(cat "$M2/$T/nginx/conf")" 'new 1'
    member_kill 4
    cd "$S"
    fails_with 'restored elsewhere' stranger get "$T/nginx/conf" --token-file line
}

# bats test_tags=slow
@test "a lock that was taken after the backup has no second holder" {
    local holder
    begin 1
    set_session_ttl 10s
    make_token --lock %h
    quorumfs backup "$M1" backup.db
    start_stranger lock "$T" --token-file line -- sh -c 'echo $$ >holder && exec sleep 1000'
    wait_until 60 test -s holder
    holder=$(<holder)
    all_killed
    restore_as 4 --member-key "$S/saved.pem"
    stranger lock "$T" --token-file line -- sh -c "! kill -0 $holder"
}

@test "the manual's drill gets a directory back from an old backup, with its history" {
    local first
    begin 1
    first=$(on 1 rev)
    echo 2 >"$M1/$T/nginx/conf"
    quorumfs config set retain time:1h --mount "$M1"
    quorumfs backup "$M1" backup.db
    rm -r "$M1/$T/nginx"
    quorumfs restore backup.db "$QFS_ROOT/d4" --retain bytes:1000G
    members_start 4
    same retain "$(<"$QFS_ROOT/m4/.quorum/config/retain")" bytes:1000G
    holds "$QFS_ROOT/m4/.quorum/at/$first/$T/nginx/conf" '1\n'
    quorumfs publish "$QFS_ROOT/m4/$T/nginx" "$M1/$T/nginx"
    holds "$M1/$T/nginx/conf" '2\n'
}
