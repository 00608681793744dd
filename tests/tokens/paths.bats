#!/usr/bin/env bats
# A machine gets only its part of the tree: token create, follow --token-file and announce --token-file.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 2 && allow_readers && allow_log 'parts: |control: |2 voters'; }
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_token_test; }
teardown() { leave_token_test; }

@test "a follower has its paths and no more, until its token is widened, narrowed and revoked" {
    local file=$M1/.quorum-parts/$T
    head -c 700000 /dev/urandom >"$M1/$T/nginx/large" && ln -s conf "$M1/$T/nginx/link"
    mkdir "$M1/$T/hosts/$T" && echo mine >"$M1/$T/hosts/$T/key" && chmod 600 "$M1/$T/hosts/$T/key"
    make_token --read "$T/nginx" --read "/$T/hosts/%h/"
    same file "$(sed '1d; /^#!/d' "$file" | xargs) $(stat -c %a "$file" "${file%/*}" | xargs)" \
        "read $T/nginx read $T/hosts/$T 600 700"
    { printf '\xef\xbb\xbf# for qfp1\r\n\r\n' && fold -w 40 line | sed 's/.*/  & \r/'; } >saved
    start_stranger follow "$T" live --token-file saved --check '! grep typo nginx/conf'
    has nginx/conf 1
    same names "$(names)" "hosts hosts/$T hosts/$T/key nginx nginx/conf nginx/large nginx/link"
    cmp "$M1/$T/nginx/large" live/nginx/large
    same modes "$(stat -Lc %a live/hosts "live/hosts/$T/key" | xargs)" '755 600'
    mv "$M1/$T/nginx/large" "$M1/$T/db" && echo 2 >"$M1/$T/nginx/conf"
    has nginx/conf 2
    echo "read $T/db/password" >>"$file"
    has db/password hunter2
    sed -i '/hosts/d' "$file"
    becomes names 'db db/password nginx nginx/conf nginx/link' names
    rm "$file" && echo 3 >"$M1/$T/nginx/conf"
    wait_until 60 grep 'the members do not know this token' out
    holds live/nginx/conf '2\n'
    ends_with 3 'it was revoked, has expired' stranger follow . other --token-file line --once
    ! grep -F "$(head -c 30 line | tail -c 24)" out "$M1.log" "$M2.log" || false
}

@test "rollout, --wait, --undo and --now count followers with a token" {
    make_token --read "$T/nginx" --read "$T/hosts"
    quorumfs token create "$T-away" --mount "$M1" --read "$T/nginx" >/dev/null
    start_stranger follow "$T" live --token-file line --check '! grep typo nginx/conf'
    start_stranger follow "$T/nginx" late --token-file line --delay 1h
    rollout_says '2 run it (1 machine is away)'
    mkdir src && echo 2 >src/conf
    quorumfs publish src "$M1/$T/nginx" --wait | grep '1 runs it, 1 is due in 60 min'
    setfattr -n user.x -v 1 src/conf
    quorumfs publish src "$M1/$T/nginx" --wait --timeout 30s # nothing of that is sent
    echo typo >src/conf
    fails_with "1 refused (1 machine is away). $T: the check failed" \
        quorumfs publish src "$M1/$T/nginx" --wait --undo
    echo 3 >src/conf
    quorumfs publish src "$M1/$T/nginx" --wait --now | grep '2 run it'
    same copies "$(cat live/nginx/conf late/conf | xargs)" '3 3'
    quorumfs status "$M2" --parts | tee said | grep -E "^  $T +ok +2 +now +read $T/nginx, read"
    grep -E "^  $T-away +ok +0 +never" said
}

# The pipe "go" holds a follower while the announcement comes.
# bats test_tags=slow
@test "an announcement takes neither --now from a change nor --undo from its publisher" {
    local publisher
    make_token --read "$T/nginx"
    mkfifo go && chmod 666 go
    start_stranger follow "$T/nginx" live --token-file line --delay 1h --reload '! grep -x 2 conf || cat '"$S/go"
    rollout_says '1 runs it'
    mkdir src && echo 2 >src/conf
    quorumfs publish src "$M1/$T/nginx" --now
    has conf 2
    echo 3 >src/conf
    quorumfs publish src "$M1/$T/nginx" --now
    "$QUORUMFS" announce "$M1/$T/nginx/first" x -- tail -f /dev/null 3>&- &
    jobs+=("$!")
    wait_until 60 test -e "$M2/$T/nginx/first"
    within 60 sh -c 'echo >go'
    has conf 3

    "$QUORUMFS" follow "$M2/$T/nginx" canary --check "! grep typo conf || { cat $S/go; false; }" 3>&- &
    jobs+=("$!")
    wait_until 60 test -e canary/conf
    echo typo >src/conf
    "$QUORUMFS" publish src "$M1/$T/nginx" --wait --undo 2>said 3>&- &
    publisher=$!
    wait_until 60 grep -q typo "$M1/$T/nginx/conf"
    mkdir "$M1/.quorum/leases/$T" && echo x >"$M1/.quorum/leases/$T/keys/$T/nginx/second"
    within 60 sh -c 'echo >go'
    ! wait "$publisher" || false
    grep 'has undone it' said
    rmdir "$M1/.quorum/leases/$T"
}

# bats test_tags=slow
@test "clones that share a token count each, and a revoked follower is not waited for" {
    make_token --read "$T/nginx" --read "$T/typo"
    quorumfs invite "$M1" --members >>line && quorumfs invite "$M1" --members >>line
    quorumfs status "$M1" --parts | grep -F "read $T/nginx, read $T/typo (missing)"
    mkdir -p clone/a clone/b && chown -R 54321 clone
    for check in a:true 'b:! grep 2 conf'; do
        # shellcheck disable=SC2016
        unshare -m sh -c 'mount --bind "$0" clone && shift && exec "$@"' "clone/${check%%:*}" - "${STRANGER[@]}" \
            "$QFS_ROOT" follow "$T/nginx" "$S/clone/live" --token-file line --check "${check#*:}" >>out 2>&1 3>&- &
        jobs+=("$!")
    done
    rollout_says '2 run it'
    echo 2 >"$M1/$T/nginx/conf"
    rollout_says '1 runs it, 1 refused'
    quorumfs token create "$T-next" --mount "$M1" --read "$T/nginx" >next
    chown 54321 next
    start_stranger follow "$T/nginx" live --token-file next
    rollout_says '2 run it, 1 refused'
    mkdir src && echo 3 >src/conf
    rm "$M1/.quorum-parts/$T"
    quorumfs publish src "$M1/$T/nginx" --wait --undo --timeout 20s
}

@test "a follower can show a certificate, whose files have relative paths" {
    make_token --read "$T/nginx"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=web -keyout key -out cert 2>/dev/null
    chmod 644 key
    QUORUMFS_TLS_CERT=cert QUORUMFS_TLS_KEY=key stranger follow "$T/nginx" live --token-file line --once
    holds live/conf '1\n'
}

@test "a file that a token announces loses its set-id bits" {
    make_token --announce "$T/up"
    echo old >"$M1/$T/up"
    chown 1234 "$M1/$T/up"
    chmod 6750 "$M1/$T/up"
    start_stranger announce "$T/up" new --ttl 1h --token-file line -- tail -f /dev/null
    wait_until 60 file_is 2 "$T/up" new
    same 'mode and owner' "$(stat -c '%a %u' "$M2/$T/up")" '750 1234'
    kill "$job"
    wait_until 60 test ! -e "$M1/$T/up"
}

# Each close is delayed, so the signal comes before COMMAND has started.
@test "announce removes its file if it is stopped just after making it" {
    make_token --announce "$T/up"
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -D -o /dev/null -e inject=close:delay_exit=100ms \
        "$QUORUMFS" announce "$T/up" new --ttl 1h --token-file line -- tail -f /dev/null 3>&- &
    jobs+=("$!")
    wait_until 60 test -e "$M1/$T/up"
    kill "${jobs[0]}"
    wait_until 20 test ! -e "$M1/$T/up"
}

@test "announce keeps a file while its command runs, and only where its token may write" {
    make_token --announce "$T/services/%h"
    start_stranger announce "$T/services/$T" 10.0.0.7:80 --token-file line -- tail -f /dev/null
    wait_until 60 file_is 2 "$T/services/$T" 10.0.0.7:80
    same file "$(stat -c '%a %u' "$M1/$T/services/$T")" '644 0'
    quorumfs log "$M1/$T/services" | grep -w "$T" | grep announce
    kill "$job"
    wait_until 60 test ! -e "$M1/$T/services/$T"
    ends_with 1 "\"$T/db/password\" is outside the paths of the token $T" \
        stranger announce "$T/db/password" x --token-file line -- true
    ends_with 1 'is outside the paths' stranger follow "$T/services" live --token-file line --once
    mkdir "$M1/$T/services/$T"
    ends_with 1 'name is taken' stranger announce "$T/services/$T" x --ttl 1d --token-file line -- true
    same "leases that are left" "$(ls "$M1/.quorum/leases")" ''
}

# bats test_tags=slow
@test "announcements cannot leave directories without end, and hide no follower that has died" {
    local long way
    make_token --read "$T/nginx" --announce "$T/up"
    start_stranger announce "$T/up/here" x --token-file line -- tail -f /dev/null
    wait_until 60 test -e "$M1/$T/up/here"
    quorumfs rollout "$M1/$T/nginx" | grep '1 machine is away'

    long=$(printf 'n%.0s' {1..250}) way=$(printf 'd/%.0s' {1..25})
    long=src/$long/$long/$long/$long/$long/$long/$long/$long/$long/$long/$long/$long
    mkdir -p "$long" && (cd "$long" && mkdir {1..700})
    quorumfs publish src "$M1/$T/up/old" >/dev/null
    fails_with 'remove the empty ones' bash -c 'for i in {1..6}; do "$@" announce "$0/$i/'"$way"'f" x --token-file line -- true || exit; done' \
        "$T/up" "$QUORUMFS"
    find "$M1/$T/up" -mindepth 1 -type d -empty -delete
    quorumfs announce "$T/up/7/${way}f" x --token-file line -- true
}

# bats test_tags=slow
@test "--wait waits for a follower whose token has just been changed" {
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --token-file line --check '! grep typo conf'
    "$QUORUMFS" follow "$M1/$T/nginx" other 3>&- &
    jobs+=("$!")
    rollout_says '2 run it'
    mkdir src && echo typo >src/conf
    echo "read $T/hosts" >>"$M1/.quorum-parts/$T"
    wait_until 60 grep 'stays as it is for now' out
    fails_with 'was refused' quorumfs publish src "$M1/$T/nginx" --wait
}

@test "a directory that was published with --now elsewhere waits for the delay" {
    mkdir src && echo other >src/f
    quorumfs publish src "$M1/$T/new/w" --now
    mkdir "$M1/$T/hosts/w"
    make_token --read "$T/hosts"
    start_stranger follow "$T/hosts/w" live --token-file line --delay 1h
    wait_until 60 test -e live/..data
    mv "$M1/$T/hosts" "$M1/$T/old" && mv "$M1/$T/new" "$M1/$T/hosts"
    quorumfs publish src "$M1/$T/hosts/w" --wait | grep '1 is due in'
    absent live/f
}

@test "an old --now does not hasten a follower that connects again" {
    make_token --read "$T/nginx" --read "$T/hosts"
    start_stranger follow "$T" other --token-file line --delay 1h # it keeps the member's views
    start_stranger follow "$T" live --token-file line --delay 1h
    mkdir src && echo 2 >src/conf
    rollout_says '2 run it'
    quorumfs publish src "$M1/$T/nginx" --now --wait
    echo new >"$M1/$T/hosts/f" && touch "$M1/$T/nginx/conf"
    rollout_says '2 are due'
    kill "$job"
    rollout_says '1 is due'
    start_stranger follow "$T" live --token-file line --delay 1h
    rollout_says '2 are due'
    absent live/hosts/f
}

# bats test_tags=slow
@test "a member answers alike for what is outside and what is not there" {
    mkdir "$M1/$T"/{nginx2,hosts/web70,services} && touch "$M1/$T"/{nginx2,hosts/web70}/f
    ln -s ../db "$M1/$T/nginx/link" && ln -s ../db "$M1/$T/services/web7"
    make_token --read "$T/nginx" --read "$T/hosts/web7" --announce "$T/services/web7"
    quorumfs token create "$T-other" --mount "$M1" --read "$T/db" >/dev/null
    cp -p "$M1/.quorum-parts/$T"{,.bak}
    within 120 python3 -B "$BATS_TEST_DIRNAME/guards.py" line "$T" 3>&-
    holds "$M1/$T/db/password" 'hunter2\n'
}

# bats test_tags=slow
@test "bad input is refused by name, and no rollback of the root brings a revoked token back" {
    local before
    ends_with 2 'it is the root' make_token --read /
    ends_with 2 'it has ".." in it' make_token --read a/../b
    ends_with 2 'it begins with a dot' make_token --read .quorum-parts
    install -m 600 -o 54321 /dev/null line # a readable one would draw a second warning
    ends_with 0 "there is no \"$T/none\" in the tree yet" make_token --read "$T/none" --read "$T/nginx"
    ends_with 1 'already' quorumfs token create "$T" --mount "$M1" --read x
    head -c 90 line >short
    ends_with 2 'copy all of the token' stranger follow . live --token-file short --once
    ends_with 2 'nobody sees the secret' stranger follow . live --token-file "$(cat line)" --once
    ends_with 2 'cannot be combined with --once' stranger follow . live --token-file line --once --delay 1m
    before=$(cat "$M1/.quorum/revision")
    echo 'reed x' >>"$M1/.quorum-parts/$T"
    ends_with 3 'do not know this token' stranger follow . live --token-file line --once
    quorumfs status "$M1" --parts | grep -E "^  $T +void .* its line 6 is wrong"
    rm "$M1/.quorum-parts/$T"
    quorumfs rollback "$M1/." "$before"
    [ ! -e "$M1/.quorum-parts/$T" ]
}

@test "a reader with --write changes only its paths, and no reader changes the tokens" {
    local own=$QFS_ROOT/mr1/$T
    make_token --read "$T/db"
    reader_join r1 "$(reader_line --write "$T/nginx" --write .quorum/locks/deploy)" >/dev/null
    reader_join r2 "$(reader_line)" >/dev/null
    readers_start r1 r2
    same kind "$(said_by r1 invited_as)" reader,leaf,confined
    write_on r1 "$T/nginx/new" 2 && flock "$own/nginx/conf" true
    quorumfs lock deploy --mount "$QFS_ROOT/mr1" -- true
    fails_with 'Read-only' bash -c "exec >'$own/db/password'"
    fails_with 'Read-only' bash -c "exec >'$own/nginx2'"
    fails_with 'Read-only' mv "$own/db/password" "$own/nginx"
    fails_with 'Read-only' quorumfs lock other --mount "$QFS_ROOT/mr1" -- true
    fails_with 'Read-only' bash -c "echo 'read x' >>'$QFS_ROOT/mr2/.quorum-parts/$T'"
    fails_with 'Read-only' mv "$QFS_ROOT/mr2/.quorum-parts" "$QFS_ROOT/mr2/x"
    write_on r2 "$T/db/password" other
    ends_with 2 '%h works only in access tokens' reader_line --write 'hosts/%h'
}

@test "a dry run on a reader with --write fails outside its paths, as the real one does" {
    local mount=$QFS_ROOT/mr3 before options
    mkdir src && echo new >src/file
    before=$(within 30 cat "$M1/.quorum/revision")
    write_on 1 "$T/db/password" changed
    reader_join r3 "$(reader_line --write "$T/nginx")" >/dev/null
    readers_start r3
    for options in --dry-run --json; do
        ends_with 1 'not allowed to write there' quorumfs publish --mount "$mount" src "$T/new" "$options"
        ends_with 1 'not allowed to write there' quorumfs rollback --mount "$mount" "$T/db" "$before" "$options"
        [ ! -e "$M1/$T/nginx/new" ]
        quorumfs publish --mount "$mount" src "$T/nginx/new" "$options"
    done
}

@test "TAB offers a token's name, and a hint by token takes no path for an option" {
    local hint
    quorumfs token create "$T" --publish ./-dash --history ./-dash -o token --mount "$M1"
    mkdir -p "$M1/-dash" && echo old >"$M1/-dash/f" && echo new >"$M1/-dash/f"
    quorumfs __suggest token revoke '' | grep -x "$T"
    hint=$(quorumfs rollback --token-file token ./-dash/f | sed -n 's/^to undo this: quorumfs//p')
    within 30 dash -c "'$QUORUMFS' $hint" </dev/null 3>&-
    becomes value new cat "$M1/-dash/f"
}
