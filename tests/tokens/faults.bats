#!/usr/bin/env bats
# Followers with a token while members die, lag, are replaced and are restored.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 3 && allow_log 'parts: |control: |replica: there is no session yet|timed out'; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { rm -f "$S"/hold* && leave_token_test; }

is_equal() { diff -r --no-dereference "$M1/$T/nginx" "$live/..data/"; }
port_of() { sed 's/.*://' "$M1/.quorum/members/$1/address"; }
# member_of PID: the member to which that process is connected.
member_of() {
    local id
    for id in $(members); do
        ! ss -Htnp "dport = $(port_of "$id")" | grep -q "pid=$1," || { echo "$id" && return; }
    done
    return 1
}

change_some() {
    local i name
    for i in {1..20}; do
        name=$M1/$T/nginx/f$((RANDOM % 30))
        if ((RANDOM % 4)); then head -c $((RANDOM * (i % 3) * 9)) /dev/urandom >"$name"; else rm -f "$name"; fi
    done
    date +%N >"$M1/$T/nginx/conf"
}

# bats test_tags=timed
@test "the copy comes to equal the tree over kills, compactions and wipes" {
    local round id
    RANDOM=$QFS_SEED
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --token-file line
    for round in {1..12}; do
        id=$(wait_until 60 member_of "$job" >/dev/null && member_of "$job")
        ((id == 1)) || member_kill "$id"
        wait_until 60 write_on 1 "$T/probe" "$round"
        change_some
        case $((round % 3)) in
            0) echo wipe >"$M1/.quorum/compact" ;;
            1) cat "$M1/.quorum/revision" >"$M1/.quorum/compact" ;;
        esac
        ((id != 1)) || member_end 1
        members_start "$id" && wait_all_serve
        wait_until 60 is_equal
    done
    touch "$M1/$T/nginx/"many{1..1200} && wait_until 60 is_equal
    kill -STOP "$job" && rm "$M1/$T/nginx/"many* && kill -CONT "$job"
    wait_until 60 is_equal
    same "files with the secret" "$(grep -rl hunter2 "$S/out" "$live" 2>&1)" ''
}

# bats test_tags=slow
@test "publish --wait waits for the only follower, whose member has just fallen silent" {
    local id other status=0
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --token-file line
    has conf 1
    id=$(member_of "$job") && other=$(others "$id" | head -1)
    hand_over "$other"
    mkdir src && echo 2 >src/conf
    member_pause "$id"
    within 60 "$QUORUMFS" publish src "$QFS_ROOT/m$other/$T/nginx" --wait 3>&- || status=$?
    member_resume "$id"
    same "the status" "$status" 0
    holds "$live/conf" '2\n'
    wait_all_follow
}

# bats test_tags=slow
@test "a token without a follower does not make --undo wait until a short delay is over" {
    make_token --read "$T/nginx"
    quorumfs token create "$T-spare" --read "$T/nginx" --mount "$M1" -o spare
    start_stranger follow "$T/nginx" live --token-file line --delay 15s
    has conf 1
    rollout_says '1 runs it'
    mkdir src && echo 2 >src/conf
    fails_with 'has undone it' quorumfs publish src "$M1/$T/nginx" --wait --undo
    holds "$live/conf" '1\n'
}

# bats test_tags=slow
@test "nor does a delayed follower that connects only during the wait" {
    local id publisher
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --token-file line --delay 15s
    has conf 1
    id=$(member_of "$job")
    kill -STOP "$job"
    member_kill "$id" # the follower's report is lost with it
    members_start "$id"
    wait_all_follow
    mkdir src && echo 2 >src/conf
    fails_with 'has undone it' quorumfs publish src "$M1/$T/nginx" --wait --undo 3>&- &
    publisher=$!
    wait_until 30 grep -qx 2 "$M1/$T/nginx/conf"
    kill -CONT "$job"
    wait "$publisher"
    holds "$live/conf" '1\n'
}

# bats test_tags=slow
@test "a member that lags sends nothing that was written after the revocation" {
    local id other
    needs_failpoints
    make_token --read "$T/nginx"
    for id in $(members); do
        member_end "$id"
        QUORUMFS_FAILPOINTS="replica.store=hold:$S/hold$id" members_start "$id"
    done
    wait_all_serve && cd "$S"
    start_stranger follow "$T/nginx" live --token-file line
    has conf 1
    id=$(member_of "$job") && other=$(others "$id" | head -1)
    hand_over "$other"
    touch "hold$id"
    rm "$QFS_ROOT/m$other/.quorum-parts/$T" && write_on "$other" "$T/nginx/conf" secret
    rm "hold$id"
    wait_until 90 grep 'the members do not know this token' out
    holds live/conf '1\n'
}

# bats test_tags=slow
@test "an announced file outlives its member without a write, and goes when its machine dies" {
    local id before keeper
    make_token --announce "$T/up"
    start_stranger announce "$T/up" here --ttl 6s --token-file line -- tail -f /dev/null
    wait_until 60 file_is 1 "$T/up" here
    before=$(getfattr --only-values -n user.quorum.mod_revision "$M1/$T/up")
    keeper=$(wait_until 30 pgrep -P "$job" >/dev/null && pgrep -P "$job")
    id=$(wait_until 60 member_of "$keeper" >/dev/null && member_of "$keeper")
    member_end "$id" && members_start "$id"
    wait_until 60 member_of "$keeper"
    same revision "$(getfattr --only-values -n user.quorum.mod_revision "$M1/$T/up")" "$before"
    rm "$M1/$T/up"
    wait_until 60 file_is 1 "$T/up" here
    kill -9 "$(pgrep -P "$keeper")" "$keeper" "$job"
    wait_until 60 test ! -e "$M1/$T/up"
}

# bats test_tags=slow
@test "an announced file outlives a member that hangs" {
    local id before keeper
    make_token --announce "$T/up"
    start_stranger announce "$T/up" here --ttl 9s --token-file line -- tail -f /dev/null
    wait_until 60 file_is 1 "$T/up" here
    keeper=$(wait_until 30 pgrep -P "$job" >/dev/null && pgrep -P "$job")
    id=$(wait_until 60 member_of "$keeper" >/dev/null && member_of "$keeper")
    before=$(getfattr --only-values -n user.quorum.mod_revision "$M1/$T/up")
    hand_over $((id % 3 + 1)) # a new leader would restart the TTL
    kill -STOP "$(cat "$QFS_ROOT/m$id.pid")"
    # A lease that begins now ends after the announced one would have.
    mkdir "$QFS_ROOT/m$((id % 3 + 1))/.quorum/leases/$T"
    echo 11 >"$QFS_ROOT/m$((id % 3 + 1))/.quorum/leases/$T/ttl"
    wait_until 60 test ! -e "$QFS_ROOT/m$((id % 3 + 1))/.quorum/leases/$T"
    kill -CONT "$(cat "$QFS_ROOT/m$id.pid")"
    wait_until 60 file_is 1 "$T/up" here
    same revision "$(getfattr --only-values -n user.quorum.mod_revision "$M1/$T/up")" "$before"
}

# bats test_tags=slow
@test "a follower that is connected learns of a member's new address" {
    local id port
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --token-file line
    has conf 1
    id=$(wait_until 60 member_of "$job" >/dev/null && member_of "$job")
    id=$((id == 3 ? 2 : 3)) port=$(free_port)
    sed -i "s/:$(port_of "$id")\$/:$port/" "$QFS_ROOT/d$id/quorumfs.conf"
    member_stop "$id"
    members_start "$id"
    becomes "its address" "$port" port_of "$id"
    wait_until 60 grep -rqF "$(quorumfs invite "$M1" --members)" "$S/.live.quorumfs"
    echo 2 >"$M1/$T/nginx/conf"
    has conf 2
}

# bats test_tags=slow
@test "a token ends at its time, also for a follower that is connected" {
    make_token --read "$T/nginx" --for 5s
    start_stranger follow "$T/nginx" live --token-file line
    wait_until 60 grep 'it was revoked, has expired' out
    quorumfs status "$M1" --parts | grep -E "^  $T +ended +0"
}

# bats test_tags=slow
@test "after a restore a member without a mount serves the token, and manages tokens" {
    local data=$QFS_ROOT/restored
    make_token --read "$T/nginx"
    echo 2 >"$M1/$T/nginx/conf"
    quorumfs backup "$M1" backup.db
    quorumfs restore backup.db "$data" --listen "127.0.0.1:$(free_port)" 2>&1 | grep 'revoked after the backup are valid again'
    "$QUORUMFS" serve "$data" >served 2>&1 3>&- &
    jobs+=("$!")
    wait_until 60 eval "quorumfs invite '$data' --members >members"
    echo 3 >"$M1/$T/nginx/conf"
    cat members >>line
    stranger follow "$T" live --token-file line --once
    holds live/nginx/conf '2\n'
    quorumfs control parts "add $T read $T/db" --mount "$data"
    quorumfs control parts "drop $T read $T/nginx" --mount "$data"
    stranger follow "$T" live --token-file line --once
    same names "$(names)" 'db db/password'
    fails_with 'begins with a dot' quorumfs control parts "add $T read .x" --mount "$data"
    quorumfs status "$data" --parts --json | json "[p['last_used'] > 0 for p in j['parts'] if p['name'] == '$T']" | grep True
    quorumfs control parts "remove $T" --mount "$data"
    ends_with 3 'do not know this token' stranger follow "$T" live --token-file line --once
    quorumfs token create new --mount "$data" --read "$T/nginx" >line
    chown 54321 line
    stranger follow "$T/nginx" new --token-file line --once
}
