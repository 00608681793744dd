#!/usr/bin/env bats
# What rollout shows of followers and of their tokens.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && tree=$M1/$T/nginx; }
teardown() { leave_token_test; }

follower() { start_stranger follow "$T/nginx" "$@" --token-file line; }

@test "on a terminal each follower has a row, and a refusal is printed once" {
    make_token --read "$T/nginx"
    follower a
    follower b --check '! grep typo conf'
    follower c --delay 10h
    rollout_says '3 run it'
    printf 'typo\e[2J\n' >"$tree/conf"
    rollout_says '1 runs it, 1 is due in 10 h, 1 refused'
    run on_terminal "stty cols 200; $QUORUMFS rollout $tree"
    same status "$status" 1
    same rows "$(grep -cE '^  (runs it .*/a|refused .*/b|due in 10 h .*/c)\s*$' <<<"$output")" 3
    same reasons "$(grep -cF 'status 1: typo\033[2J' <<<"$output")" 1
}

token_end() { awk '$1 == "quorumfs_followers_token_end_timestamp_seconds" { print $2 }' "$M1/.quorum/metrics"; }
expire() { date -ud "$2" +'until %FT%TZ' >>"$M1/.quorum-parts/$1"; }

@test "before a token of followers expires, all warn and none fails" {
    make_token --read "$T/nginx" --for 15d
    quorumfs token create "unused$T" --read "$T" --for 1d -o unused --mount "$M1"
    follower a
    rollout_says '1 runs it'
    same 'early warnings' "$({ quorumfs status "$M1"; quorumfs rollout "$tree"; cat out; } 2>&1 | grep expires)" ''
    quorumfs token update "$T" --for 13d --mount "$M1"
    wait_until 60 grep "token \"$T\" expires at" out
    rollout_says '1 runs it'
    wait_until 60 grep '^next_token_expiry: [1-9]' "$M1/.quorum/status"
    quorumfs status "$M1" >said
    quorumfs rollout "$tree" 2>>said
    same warnings "$(grep -c "token \"$T\" is in use, and expires" said)" 2
    same metric "$(token_end)" "$(grep -P "^$T\t" "$M1/.quorum/parts" | cut -f 5)"
}

@test "a token that expires during a wait undoes nothing, and fails rollout until it is revoked" {
    make_token --read "$T/nginx"
    quorumfs token create "canary$T" --mount "$M1" --read "$T/nginx" >canary
    chown 54321 canary
    start_stranger follow "$T/nginx" b --token-file canary
    mkfifo -m 666 go
    follower a --timeout 5m --check "! grep 2 conf || { touch $S/checks; read x <$S/go; }"
    rollout_says '2 run it'
    mkdir src
    echo 2 >src/conf
    { wait_until 60 test -e checks && expire "$T" '1 minute ago'; } 3>&- &
    quorumfs publish src "$tree" --wait --undo
    echo >go
    fails_with "$T: this token has expired" quorumfs rollout "$tree"
    quorumfs token revoke "$T" --mount "$M1"
    quorumfs rollout "$tree"
}

# bats test_tags=slow
@test "days after an expiry, rollout still shows the followers that it has cut off, and no others" {
    local name
    for name in cut stopped killed; do
        quorumfs token create $name --mount "$M1" --read "$T/nginx" >$name.token
        chown 54321 $name.token
        start_stranger follow "$T/nginx" $name --token-file $name.token
    done
    rollout_says '3 run it'
    kill "${jobs[1]}"
    kill -9 "${jobs[2]}"
    wait "${jobs[@]:1}" || true
    expire cut '3 days ago'
    expire stopped '3 days ago'
    rollout_says '2 did not answer'
    member_end 1
    sed -Ei "s/^(.) [0-9]+/\1 $(date -d '3 days ago' +%s)/" "$QFS_ROOT/d1/followers"
    members_start 1
    rollout_says '1 did not answer'
    fails_with 'cut: this token has expired' quorumfs rollout "$tree"
    quorumfs token update cut --for 90d --mount "$M1"
    wait_until 90 quorumfs rollout "$tree"
}

@test "token list shows whether an old secret is in use" {
    old_use() { quorumfs token list --mount "$M1" | grep "^$T .*old secret: last used $1"; }
    make_token --read "$T/nginx"
    follower a
    rollout_says '1 runs it'
    quorumfs token rotate "$T" --grace 1d -o new --mount "$M1"
    wait_until 60 old_use now
    quorumfs rollout "$tree" 2>&1 | grep 'an old secret of the token'
    kill "$job"
    wait_until 60 old_use '[0-9]'
    quorumfs token rotate "$T" --grace 0s -o new --mount "$M1"
    same 'after its end' "$(old_use '')" ''
}

# bats test_tags=slow
@test "followers that are stopped while their member pauses count as departed" {
    make_token --read "$T/nginx"
    follower a
    follower b
    rollout_says '2 run it'
    kill -STOP "$(<"$QFS_ROOT/d1/lock")"
    kill "${jobs[@]}"
    wait "${jobs[@]}" || true
    kill -CONT "$(<"$QFS_ROOT/d1/lock")"
    rollout_says 'nobody follows it'
}

# bats test_tags=slow
@test "a follower that gets SIGTERM just before its wait departs without awaiting the answer" {
    make_token --read "$T/nginx"
    follower a
    rollout_says '1 runs it'
    within 120 strace -p "${jobs[-1]}" -o trace -e trace=sendto,recvfrom -e inject=sendto:signal=TERM:when=1 3>&-
    same 'the call after the signal' "$(grep -m1 -A1 SIGTERM trace | sed -n '2s/(.*//p')" sendto
    rollout_says 'nobody follows it'
}

@test "a wait fails if a trusted follower's report has found no room" {
    local i file=$M1/.quorum/followers
    report() { setpriv --reuid "$1" sh -c "printf '$2\t$3\t$T/nginx\t1\t1\t99999\t0\t0\t\n' >$file"; }
    mkdir src
    echo 2 >src/conf
    for i in {1..48}; do report 0 "n$i" runs; done
    report 4711 n49 refused || true
    quorumfs publish src "$tree" --wait
    report 0 n49 refused || true
    echo 3 >src/conf
    fails_with 'more followers than it can keep track of' quorumfs publish src "$tree" --wait
    fails_with 'more followers than it can keep track of' quorumfs rollout "$tree"
    for i in {1..48}; do echo "n$i" >"$file"; done
    quorumfs rollout "$tree"
}
