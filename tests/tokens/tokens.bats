#!/usr/bin/env bats
# The life of an access token: quorumfs token, --via, and slips in its file.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && export QUORUMFS_TOKEN_FILE=$S/token; }
teardown() { rm -f "$M1/.quorum-parts/$T" && leave_token_test; }

token() { quorumfs token "$@" --mount "$M1"; }
create() { token create "$T" -o token "$@" && chown 54321 token; }

@test "a user without privileges publishes, and a bad change is undone" {
    ln -s /etc/absolute "$M1/$T/nginx/link"
    create --publish "$M1/$T/nginx"
    same mode "$(stat -c %a token)" 600
    token create "web$T" --read "$T/nginx" >line
    same 'mode of standard output' "$(stat -c %a line)" 600
    chown 54321 line
    start_stranger follow "$T/nginx" live --token-file line --check '! grep typo conf'
    rollout_says '1 runs it'
    mkdir src && echo typo >src/conf
    fails_with 'has undone it' stranger publish src "$T/nginx" --wait --undo
    same 'put back' "$(cat "$M1/$T/nginx/conf") $(readlink "$M1/$T/nginx/link")" '1 /etc/absolute'
    echo 2 >src/conf
    stranger publish src "$T/nginx" --wait --undo
    same copy "$(cat live/conf "$M1/$T/nginx/conf" | xargs)" '2 2'
    stranger log --last 1 | grep -F "token $T from 127.0.0.1 via "
    ends_with 1 "lacks the right --read for \"$T/db/password\"" stranger get "$T/db/password"
    ends_with 1 'older than the token may see' stranger get "$T/nginx/conf" --at 1
    ends_with 1 'lacks the right --backup' stranger backup b.db
    ends_with 6 'Connection refused' stranger get "$T/nginx/conf" --via "127.0.0.1:$(free_port)"
    ends_with 2 'bad value "a b" for --via' stranger get "$T/nginx/conf" --via 'a b'
    ends_with 2 'one argument too many: "qfp1..."' stranger get "$T/nginx/conf" "$(head -1 token)"
    ends_with 1 'qfp1...: no quorumfs is mounted there' quorumfs status "$(head -1 token)"
    ends_with 2 '"qfp1..." is a token or key' quorumfs backup "$M1" "$(head -1 token)"
    ends_with 2 '"qfp1..." for -o' quorumfs token rotate "$T" --mount "$M1" -o "$(head -1 token)"
}

@test "rights change without a new secret, and a secret without new rights" {
    create --read "$T/nginx"
    start_stranger follow "$T/nginx" live
    has conf 1
    ends_with 1 'already' token create "$T" --read x -o token
    ends_with 1 'lacks the right --publish' stranger put "$T/nginx/conf" 2
    token update "$T" --publish "$T/nginx"
    stranger put "$T/nginx/conf" 2
    cp -p token old && token rotate "$T" -o token
    stranger put "$T/nginx/conf" 3 --token-file old
    token rotate "$T" --grace 0s -o token
    ends_with 3 'do not know this token' stranger get "$T/nginx/conf" --token-file old
    stranger put "$T/nginx/conf" 4
    has conf 4
    token list | grep -E "^$T +ok +never .*publish $T/nginx\$"
    token revoke "$T"
    ends_with 3 revoked stranger ls
    ends_with 1 'there is no token' token revoke "$T"
}

@test "a rotation that would leave too many old secrets says so" {
    create --read "$T/nginx"
    for _ in {1..7}; do token rotate "$T" -o token; done
    ends_with 1 "\"$T\": 7 old secrets are still in their grace period" token rotate "$T" -o token
    token rotate "$T" --grace 0s -o token
}

# bats test_tags=slow
@test "a watch with --read alone sees changes, until the grace period of its secret ends" {
    local status=0
    create --read "$T/nginx"
    start_stranger watch "$T/nginx"
    wait_until 60 eval "date +%N >'$M1/$T/nginx/conf' && grep 'put $T/nginx/conf' out"
    token rotate "$T" --grace 10s -o new && rm "$M1/$T/nginx/conf"
    wait_until 60 eval "! kill -0 $job"
    wait "$job" || status=$?
    same end "$status $(grep -c "delete $T/nginx/conf" out)" '3 1'
}

@test "join tokens are listed and revoked" {
    quorumfs member add --mount "$M1" -o join
    token revoke "$(token list --json | json 'j["join_tokens"][0]["name"]')"
    same invitations "$(cat "$M1/.quorum/invitations")" ''
}

@test "the owner of the root neither ends tokens nor has power over them" {
    local owner=(setpriv --reuid 1234 --regid 1234 --clear-groups) txn=$M1/.quorum/txn/$T
    create --read "$T/nginx"
    chown 1234 "$M1" && chmod 777 "$M1"
    same value "$(stranger get "$T/nginx/conf")" 1
    "${owner[@]}" mkdir "$txn"
    for root in "$M1" "$txn/tree"; do
        fails_with 'not permitted' "${owner[@]}" mv "$root/.quorum-parts" "$root/away"
        fails_with 'not permitted' "${owner[@]}" mv -T "$root/$T" "$root/.quorum-parts"
        fails_with 'not permitted' "${owner[@]}" rmdir "$root/.quorum-parts"
    done
    rmdir "$txn" && chown 0 "$M1" && chmod 755 "$M1"
}

@test "a comment or quotes never take a path from a token in silence" {
    local file=$M1/.quorum-parts/$T
    mkdir "$M1/$T/db #1" && echo odd >"$M1/$T/db #1/f"
    create --read "$T/nginx" --read "$T/db #1"
    sed -i "s|^read $T/nginx|read '$T/nginx' # ticket 12|" "$file"
    same names "$(stranger ls "$T" | xargs)" "$T/db #1/ $T/nginx/"
    token revoke "$T"
    make_token --read "$T/nginx" --read "$T/db #1"
    sed -i '/^#!/d; s/"//g' "$file" # as 0.5.0 writes it
    same names "$(stranger ls "$T" --token-file line | xargs)" "$T/db #1/ $T/nginx/"
    stranger follow "$T" live --token-file line --once
    sed -i "s|^read $T/nginx|& # ticket 12|" "$file"
    ends_with 3 invalid stranger follow "$T" live --token-file line --once
    has nginx/conf 1
    wait_until 60 says 1 "$T is invalid: a path has quotes or a comment"
    token update "$T" --read "$T/nginx"
    wait_until 60 says 1 '^ok$'
}

@test "a lasting address leads to members that the token never knew, but to no other cluster" {
    local address name
    address=127.0.0.1:$(free_port)
    create --read "$T/nginx" --announce "$T/up" --via "$address"
    cp "$M1/.quorum-parts/$T" rules && quorumfs backup "$M1" b.db && chmod a+r b.db rules
    export QUORUMFS_VIA=$address
    start_stranger announce "$T/up/a" 1 --ttl 3s -- sh -c 'touch began; exec sleep 600'
    wait_until 60 test -e began
    stranger restore b.db data --listen "$address" # all keys are new
    start_stranger serve data --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 stranger get "$T/up/a" --mount data
    stranger put "$T/nginx/conf" successor --mount data
    same value "$(QUORUMFS_VIA='' stranger get "$T/nginx/conf")" successor
    # Whoever was once called by the token knows its key, but not its proof.
    for name in "s/^#!proof .*/#!proof $(printf '%064d' 0)/" '/^#!proof/d'; do
        sed "$name" rules | stranger put ".quorum-parts/$T" --mount data
        ends_with 6 'cannot prove' stranger get "$T/nginx/conf"
    done
}

@test "an announcement that comes before the member has its session does not fail the start" {
    local address
    needs_failpoints
    address=127.0.0.1:$(free_port)
    create --announce "$T/up" --via "$address"
    export QUORUMFS_VIA=$address
    quorumfs backup "$M1" b.db && chmod a+r b.db
    stranger restore b.db data --listen "$address"
    touch hold
    QUORUMFS_FAILPOINTS=replica.session=hold:$S/hold start_stranger serve data --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 grep -q 'member 1 leads' "$S/out"
    start_stranger announce "$T/up/a" 1 -- sleep 600
    wait_until 60 grep -q 'cannot reserve inode numbers' "$S/out"
    rm hold
    wait_until 60 grep -q 'replica: serving\|cannot begin to serve' "$S/out"
    grep 'replica: serving' "$S/out"
    stranger announce "$T/up/b" 1 -- true
}

@test "a rollback that undoes nothing speeds nothing up" {
    local good bad
    good=$(cat "$M1/.quorum/revision") && echo bad >"$M1/$T/nginx/conf" && bad=$((good + 1))
    quorumfs put "$M1/$T/nginx/leased" x --ttl 1h && touch "$M1/$T/nginx"
    ends_with 1 "the revision before its last change is $good" quorumfs rollback "$M1/$T/nginx" "$bad" --now
    quorumfs rollback "$M1/$T/nginx"
    ends_with 1 "name revision $good to deliver it" quorumfs rollback "$M1/$T/nginx" --now
    quorumfs rollback "$M1/$T/nginx" "$good" --now
    same 'content and marks' "$(cat "$M1/$T/nginx/conf") $(quorumfs log "$M1/$T" | grep -c -e --now)" '1 1'
    echo worse >"$M1/$T/nginx/conf" && quorumfs rollback "$M1/$T/nginx" --now
    same content "$(cat "$M1/$T/nginx/conf")" 1
}

@test "a path on a mount means the same with a token, and rm follows no link" {
    create --publish "$T"
    mkdir -p "$M1/$T/stage/$T"/{nginx,db} && ln -s nginx "$M1/$T/link"
    (cd "$M1/$T/stage" && quorumfs rm -r "./$T/nginx" && quorumfs rm -r "$T/db" --token-file "$S/token")
    quorumfs rm -r "$M1/$T/link/"
    ends_with 2 'ends in' quorumfs rm -r "$M1/$T/db/nothing/.."
    same left "$(cd "$M1/$T" && echo * stage/*/*)" 'db hosts nginx stage stage/*/*'
    DIR=$S/other MNT=$QFS_ROOT/other daemon_start
    ends_with 1 'another cluster' quorumfs rm "$QFS_ROOT/other/$T/nginx/conf" --token-file token
    ends_with 1 'another cluster' quorumfs follow --once "$QFS_ROOT/other/$T/nginx" live --token-file token
    ends_with 1 'another cluster' quorumfs announce "$QFS_ROOT/other/$T/web" 1 --token-file token -- true
    DIR=$S/other MNT=$QFS_ROOT/other daemon_stop
}

@test "a further path shows no earlier secret, and rights to one path do not reach another" {
    local before
    create --publish "$T/nginx" --publish "$T/new/own" --read "$T"
    (umask 077 && stranger put "$T/new/own/key" 1)
    same 'the mode above' "$(stat -c %a "$M1/$T/new")" 755
    mkdir src && ln -s ../db src/link
    ends_with 1 'stay within' stranger publish src "$T/nginx"
    start_stranger watch "$T"
    wait_until 60 eval "date +%N >'$M1/$T/probe' && grep 'put $T/probe' out"
    before=$(<"$M1/.quorum/revision")
    echo new >"$M1/$T/db/password"
    token update "$T" --history "$T/nginx"
    stranger get "$T/nginx/conf" --at "$before"
    token update "$T" --history "$T/nginx" --history "$T/db"
    ends_with 1 'older than the token may see' stranger get "$T/db/password" --at "$before"
}

# bats test_tags=slow
@test "a watch fails when a restore has taken back what it has shown" {
    local address watcher
    address=127.0.0.1:$(free_port)
    create --publish "$T/nginx" --via "$address"
    quorumfs backup "$M1" b.db && chmod a+r b.db
    stranger restore b.db first --listen "$address" --bump-revision 1000
    stranger restore b.db second --listen "$address"
    export QUORUMFS_VIA=$address
    start_stranger serve first --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 stranger get "$T/nginx/conf"
    ends_with 2 'is in the data directory' stranger put "$S/first/key" 1 --mount first
    start_stranger watch "$T/nginx" && watcher=$job
    wait_until 60 eval "stranger put $T/nginx/conf 2 && grep 'put $T/nginx/conf' out"
    kill "${jobs[0]}" && wait "${jobs[0]}"
    start_stranger serve second --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 eval "! kill -0 $watcher"
    grep 'skipped by a restore' out
}

# bats test_tags=slow
@test "a follower that has lost its members says so when they come back as a restored cluster" {
    local address
    address=127.0.0.1:$(free_port)
    quorumfs backup "$M1" b.db && chmod a+r b.db
    for data in first second; do stranger restore b.db $data --listen "$address"; done
    start_stranger serve first --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 stranger token create "$T" --read "$T/nginx" --mount first -o token
    start_stranger follow "$T/nginx" live
    wait_until 60 grep 'is in use' out
    kill "${jobs[0]}" && wait "${jobs[0]}"
    wait_until 60 grep 'stays as it is for now' out
    start_stranger serve second --etcd "http://127.0.0.1:$(free_port)"
    wait_until 30 grep 'invite --members' out
}
