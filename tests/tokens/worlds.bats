#!/usr/bin/env bats
# Nothing outside a token's paths leaves the member: worlds.py. Each world is a cluster of one.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers

setup() { followers=() && export CLUSTER_SIZE=0 && root_file && allow_coming_and_going; }
teardown() {
    local rc=0 name
    stop_followers
    for name in a b; do ! member_runs $name || member_end $name || rc=1; done
    log_check || rc=1
    cleanup "$QFS_ROOT"
    return $rc
}

stop_followers() {
    [ ${#followers[@]} = 0 ] || { kill "${followers[@]}"; wait "${followers[@]}"; } 2>/dev/null || true
    followers=()
}

make_world() {
    rm -rf "$QFS_ROOT/d$1"
    "$QUORUMFS" init "$QFS_ROOT/d$1" --closed yes --listen "127.0.0.1:$(free_port)" >/dev/null
    members_start "$1"
}

worlds() { within 600 python3 -B "$BATS_TEST_DIRNAME/worlds.py" "$@" 3>&-; }

@test "two trees that differ only outside a token's paths send the same" {
    make_world a && make_world b
    worlds "$(rounds_of 25 300)" "$QFS_ROOT"/m{a,b}
}

# Its check quotes all its files, and fails if one of them says "bad".
quoting_follower() { # quoting_follower PATH DIR OPTION...
    "$QUORUMFS" follow "$@" --state state --check '! grep -rq bad . || ! grep -r "" .' &>>log 3>&- &
    followers+=("$!")
}

# All that the token ci learns of a refusal. Revisions and times differ between the worlds.
ask_of_refusal() {
    local words
    for words in 'rollout top/in'{,' --json'} 'publish src top/in --wait'{,' --json',' --undo'}; do
        eval "quorumfs $words --token-file ci" || echo "status $?"
        on_terminal "$QUORUMFS $words --token-file ci" | sed 's/.*\x1b\[K//' || true
    done 2>&1 | sed -E 's/[0-9]+/N/g; s/ +/ /g'
}

@test "rollout and --wait tell a token the same of followers that also copy other files" {
    local name m
    for name in a b; do
        make_world $name
        m=$QFS_ROOT/m$name
        mkdir -p "$QFS_ROOT/work/src" "$m/top"/{in,"secret-$name"}
        cd "$QFS_ROOT/work"
        echo "secret-$name" >"$m/top/secret-$name/password"
        ln -s "secret-$name" "$m/top/hop"
        ln -s ../hop "$m/top/in/link"
        ln -s ../hop src/link
        quorumfs token create ci --publish top/in -o ci --mount "$m"
        quorumfs token create web --read top/in --read "top/secret-$name" -o web --mount "$m"
        quoting_follower . by-token --token-file web
        quoting_follower "$m/top" above
        quoting_follower "$m/top/in/link" linked
        quoting_follower "$m/top/in" inside
        wait_until 60 eval "quorumfs rollout $m | grep '4 run it'"
        echo bad | tee src/conf >"$m/top/in/conf"
        wait_until 60 eval "quorumfs rollout $m | grep '1 runs it, 3 refused'"
        fails_with "password:secret-$name" quorumfs rollout "$m/top/in"
        ask_of_refusal >"../said-$name"
        stop_followers
        cd "$QFS_ROOT"
        rm -r work
    done
    same leaks "$(grep secret said-a)" ''
    diff said-a said-b
    grep 'inside on .*conf:bad' said-a
    grep 'by-token on web: the reason is hidden' said-a
    grep 'revision N was refused' said-a
}

@test "a member reads all names of a path again only if a directory changes" {
    local change
    needs_failpoints
    allow_log 'parts: '
    QUORUMFS_FAILPOINTS=tokens.rescan=error make_world a
    cd "$QFS_ROOT"
    mkdir -p ma/in/d
    quorumfs token create web --read in -o web --mount ma
    "$QUORUMFS" follow in live --plain --state state --token-file web >/dev/null 2>log 3>&- &
    followers+=("$!")
    for change in : 'echo 1 >a' 'echo 2 >a' 'ln -s a link' 'mv a d/b' 'rm link'; do
        env -C ma/in sh -c "$change"
        wait_until 60 diff -r --no-dereference ma/in live
    done
    same failures "$(grep -i 'input/output' log)" ''
    mkdir ma/in/new
    wait_until 60 grep -i 'input/output' log
}

# bats test_tags=long
@test "the control: without any one rule for waking, a listing goes wrong" {
    local rule
    needs_failpoints
    for rule in inside step old_inside old_step; do
        QUORUMFS_FAILPOINTS="tokens.wake.$rule=error" make_world a
        QFS_SEED=1 fails_with 'AssertionError: step' worlds 600 "$QFS_ROOT/ma"
        member_end a
    done
}
