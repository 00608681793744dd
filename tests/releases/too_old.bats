#!/usr/bin/env bats
# Programs before 0.10.0 are not served. The member's log names each, with its address and the remedy.
# bats file_tags=slow
# shellcheck disable=SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load old

setup() { OLD=$(program_of "${QFS_RELEASE:-$RELEASE_TOO_OLD}"); }
teardown() {
    [ -z "${job:-}" ] || kill "$job" || true
    leave_own_cluster
}

# Its cluster is at level 7, so that old readers can join.
one_member() {
    enter_own_cluster 1
    by "$(program_of "$RELEASE_BEFORE")" cluster_init
    members_start
    wait_all_serve
    mkdir m1/conf
    write_on 1 conf/f v
}

@test "a member is named on both sides, and takes part after its upgrade" {
    local sentence='member 3 runs a release before 0.10.0: upgrade it to 0.10.0 first, or stop all'
    enter_own_cluster 3
    by "$OLD" cluster_init
    members_start 1 2
    wait_until 60 write_on 1 f v
    QUORUMFS_TIMEOUT=1s by "$OLD" members_start 3
    logs 1 "member 3 at \"127.0.0.1:[0-9]+\": $sentence"
    logs 3 "$sentence"
    fails_with "$sentence" quorumfs status m1
    member_kill 3
    members_start 3
    everywhere f v
}

@test "a reader is named, and is fed after its upgrade" {
    one_member
    allow_log 'relay: |before it has caught up'
    quorumfs member add --reader --leaf -o join.token --mount m1
    within 60 "$OLD" join d2 join.token
    QUORUMFS_TIMEOUT=1s by "$OLD" members_start 2
    logs 1 'from 127.0.0.1:[0-9]+ is refused: reader 2 runs a release before 0.10.0: upgrade quorumfs on that machine'
    same "readers that are fed" "$(said_by 1 readers_fed)" 0
    member_kill 2
    members_start 2
    wait_until 30 file_is 2 conf/f v
}

@test "commands and followers with a token are named, once a minute for each machine" {
    local began=$SECONDS try line='token at 127.0.0.1 is refused, .* before 0.10.0 do: upgrade quorumfs on that machine'
    one_member
    allow_log "$line"
    quorumfs token create web --read conf -o token --mount m1
    "$OLD" follow conf live --token-file token &>followed 3>&- &
    job=$!
    logs 1 "$line"
    for try in 1 2 3; do
        run within 60 "$OLD" get conf/f --token-file token
        same "the status of try $try" "$status" 6
    done
    (($(grep -c "$line" m1.log) <= 1 + (SECONDS - began + 1) / 60))
    absent live/f
    kill "$job"
    wait "$job" || true
    job=
    quorumfs follow conf live --token-file token --once
    holds live/f 'v\n'
}

@test "commands, followers and readers of 0.10.0 are served, and not named" {
    local before
    before=$(program_of "$RELEASE_BEFORE")
    one_member
    quorumfs token create web --publish conf -o token --mount m1
    by "$before" quorumfs put conf/g w --token-file token
    by "$before" quorumfs follow conf live --token-file token --once
    holds live/g w
    quorumfs member add --reader --leaf --uses 2 -o join.token --mount m1
    by "$before" quorumfs join d2 join.token
    by "$before" members_start 2
    wait_until 30 file_is 2 conf/f v
    member_end 2
    by "$before" quorumfs join d2 join.token --replace
    same "lines about old programs" "$(grep -c 'before 0.10.0' m1.log)" 0
}

@test "new commands and machines say that the member is too old" {
    local command
    enter_own_cluster 1
    by "$OLD" cluster_init
    by "$OLD" members_start
    wait_all_serve
    write_on 1 f v
    by "$OLD" quorumfs token create web --read f -o token --mount m1
    by "$OLD" quorumfs member add --reader -o join.token --mount m1
    fails_with 'if it runs a release before 0.10.0, upgrade it' quorumfs get f --token-file token
    fails_with 'it runs a release before 0.10.0: upgrade the members first' quorumfs join d2 join.token
    for command in 'put f w' 'log f' 'wait g' 'member list' 'token list' 'status' 'stop'; do
        # shellcheck disable=SC2086
        fails_with 'runs an older release' quorumfs $command --mount m1
    done
    file_is 1 f v
}
