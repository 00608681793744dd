#!/usr/bin/env bats
# What --wait, rollout and the metrics say of followers that share a token, and that come, go and die.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 3 && allow_log 'parts: |control: |replica: there is no session yet|timed out'; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && make_token --read "$T/nginx" && mkdir src && address=$(<"$M1/.quorum/members/1/address"); }
teardown() { leave_token_test; }

follower() { start_stranger follow "$T/nginx" "$@" --token-file line; }
publish() { echo "$1" >src/conf && quorumfs publish src "$M1/$T/nginx" --wait --undo; }

@test "nobody waits for a run with --once that has come just after a removal" {
    follower a && rollout_says '1 runs it'
    echo 1 >"$M1/$T/nginx/gone"
    quorumfs follow "$M1/$T/nginx" cron --once --state state
    rm "$M1/$T/nginx/gone"
    quorumfs follow "$M1/$T/nginx" cron --once --state state
    rollout_says '1 runs it'
    same 'reports of that run' "$(grep -c /cron "$M1/.quorum/followers")" 0
    publish 2
}
total_is() { [ "$(awk -v name="quorumfs_$1" '$1 == name { n += $2 } END { print n }' "$QFS_ROOT"/m[0-9]/.quorum/metrics)" = "$2" ]; }

@test "a lost follower is shown over a restart of its member, until it is forgotten" {
    local url
    url=http://127.0.0.1:$(free_port)
    follower a --check '! grep typo conf' --via "$address" && follower b --via "$address"
    rollout_says '2 run it'
    kill -9 "$job"
    member_end 1 && QUORUMFS_METRICS=$url members_start 1
    cd "$S"
    echo typo >"$M1/$T/nginx/conf"
    rollout_says '0 run it, 1 did not answer, 1 refused'
    curl -fsS "$url/metrics" >metrics
    curl -fsS "$url/readyz"
    same series "$(grep -cE '^quorumfs_(followers_(refused|silent)\{member="1"\} 1$|commits_total)' metrics)" 3
    same "etcd's keys" "$(cat "$M1/.quorum/config/etcd-keys")" off
    publish good | grep '1 runs it, 1 did not answer'
    quorumfs rollout "$QFS_ROOT/m$CLUSTER_SIZE/$T" --forget
    quorumfs rollout "$M1/$T"
    wait_until 60 total_is followers_silent 0
}

@test "--forget forgets a lost follower of this mount, and says where to forget another one" {
    local report="web:/etc/live\tlost\t$T/nginx\t1\t1\t1\t0\t0\t\n"
    setpriv --reuid 1234 sh -c "printf '$report' >$M1/.quorum/followers"
    fails_with '1 did not answer' quorumfs rollout "$M1/$T"
    if [ "$CLUSTER_SIZE" != 1 ]; then
        fails_with '"web:/etc/live": there, as root, write that name to' quorumfs rollout "$M2/$T" --forget
        echo web:/etc/live >"$M1/.quorum/followers"
        quorumfs rollout "$M2/$T" | grep 'nobody follows it'
        setpriv --reuid 1234 sh -c "printf '$report' >$M1/.quorum/followers"
        fails_with '1 did not answer' quorumfs rollout "$M1/$T"
    fi
    quorumfs rollout "$M1/$T" --forget
    quorumfs rollout "$M1/$T" | grep 'nobody follows it'
}

is_lost_at() { [ "$(grep -cP "^0\t$T\t.*\tlost\t" "$M1/.quorum/followers")" = "$1" ]; } # members

# remember_lost MEMBER COPY: it has lost a process of one follower with a delay, which had that copy.
remember_lost() {
    member_end "$1"
    printf 'delay 3600\n0 %s %s %s %s\tweb:/live\t%s\n' "$EPOCHSECONDS" "$2" "$1" "$T" "$T/nginx" \
        >"$QFS_ROOT/d$1/followers"
    members_start "$1" && wait_all_serve && cd "$S" || return 1
}

# bats test_tags=slow
@test "root and a user judge a follower that is lost at two members by its newer copy" {
    local i roller copies=()
    quorumfs publish "$M1/$T/nginx" "$M1/$T/nginx" --owner 1234:0
    for i in 0 1 2; do
        write_on 1 "$T/nginx/conf" "content $i"
        copies+=("$(on 1 rev)")
    done
    remember_lost 2 "${copies[0]}"
    wait_until 60 is_lost_at 1
    for roller in quorumfs as_user; do
        fails_with 'taken yet' "$roller" rollback "$M1/$T/nginx" --now -n
    done
    remember_lost 3 "${copies[1]}"
    wait_until 60 is_lost_at 2
    for roller in quorumfs as_user; do
        "$roller" rollback "$M1/$T/nginx" --now -n 2>said
        same "the doubts of $roller" "$(grep -c 'cannot ask' said)" 0
    done
    quorumfs rollout "$M1/$T" --forget
}

# bats test_tags=slow
@test "a follower that has moved to another member, and has departed there, is not lost" {
    follower a --via "$(<"$M1/.quorum/members/3/address")" && rollout_says '1 runs it'
    member_end 3 && cd "$S" && kill "$job" && { wait "$job" || true; }
    wait_until 60 write_on 1 "$T/probe" 1
    follower a && rollout_says '1 runs it'
    kill "$job" && { wait "$job" || true; }
    members_start 3 && wait_all_serve
    quorumfs rollout "$M1/$T" | grep 'nobody follows it'
    wait_until 60 total_is followers_silent 0
}

# bats test_tags=slow
@test "a follower departs at the member that it was connected to, so that no other one has to say so" {
    local i all=()
    for i in {1..16}; do follower "f$i" && all+=("$job"); done
    rollout_says '16 run it'
    kill "${all[@]}" && { wait "${all[@]}" || true; }
    member_end 3 && cd "$S"
    wait_until 60 write_on 1 "$T/probe" 1
    run quorumfs rollout "$M1/$T"
    members_start 3 && wait_all_serve
    grep 'nobody follows it' <<<"$output"
}

# As a pod: the service starts after the first files, and ends before its follower does.
come_and_go() {
    local n=0 name
    while [ ! -e enough ]; do
        name=$1$((n++))
        "$QUORUMFS" follow "$M1/$T/nginx" "$name" --state state --reload "test -e $S/$name.up" "${@:2}" &>>out &
        wait_until 60 test -e "$name/conf" && nap "0.$((RANDOM % 9))" && touch "$name.up"
        nap "$((RANDOM % 3)).5" && rm "$name.up" && nap "0.$((RANDOM % 5))"
        kill "$!" && { wait "$!" || true; }
    done
}

# bats test_tags=timed
@test "of 100 good publishes while followers come and go, none is undone" {
    local i all=() failed=0
    follower canary && rollout_says '1 runs it'
    for i in 'a --token-file line' 'b --token-file line --plain' c; do
        # shellcheck disable=SC2086
        come_and_go $i 3>&- &
        all+=("$!")
    done
    for i in {2..101}; do publish "$i" >said 2>&1 || { cat said && failed=$((failed + 1)); }; done
    touch enough && wait "${all[@]}"
    same undone "$failed" 0
}

# bats test_tags=timed
@test "of 100 publishes with one follower cut off, each report shows it" {
    local i
    follower a && follower b && rollout_says '2 run it'
    kill -STOP "$job" # to the members, that is as if its packets were dropped
    for i in {2..101}; do
        echo "$i" >src/conf
        quorumfs publish src "$M1/$T/nginx" --wait --timeout 3s >said 2>&1 || true
        grep -q 'did not answer' said || { kill -CONT "$job" && fail "$(cat said)"; }
    done
    publish last && total_is followers_silent 1 # it is lost by now, and holds up nothing
    kill -CONT "$job" && rollout_says '2 run it'
}
