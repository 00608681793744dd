#!/usr/bin/env bats
# An undo in a directory in which a service keeps its log open.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }
setup() {
    enter_token_test
    D=$M1/$T/conf
    mkdir src && echo good >src/site
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1" 2>/dev/null
    quorumfs publish src "$D"
}

has_more_lines() { (($(wc -l <"$1") > $2)); }
logs_more() { wait_until 60 has_more_lines "$1" "$(wc -l <"$1")"; }

# start_service FILE: it appends the numbers from 1 on.
start_service() {
    setsid perl -e 'open F, ">>", $ARGV[0] or die; syswrite F, ++$n . "\n" or die until select(undef, undef, undef, 0.1)' "$1" 3>&- &
    jobs+=($!)
    wait_until 60 test -s "$1"
}

is_whole() {
    local lines
    lines=$(<"$1")
    same log "$lines" "$(seq "${lines##*$'\n'}")"
}

@test "rollback undoes the last change beside an open log, which loses no line" {
    local before
    start_service "$D/log"
    echo bad >"$D/site"
    logs_more "$D/log"
    quorumfs rollback "$D" --now
    holds "$D/site" 'good\n'
    logs_more "$D/log"
    ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
    quorumfs rollback "$T/conf" --token-file token
    holds "$D/site" 'bad\n'
    before=$(on 1 rev)
    rm "$D/site"
    logs_more "$D/log"
    quorumfs rollback "$D" "$before" 2>said
    grep 'is left alone' said
    holds "$D/site" 'bad\n'
    logs_more "$D/log"
    is_whole "$D/log"
}

@test "it does not guess if the writer has begun later, or the last change has met its file" {
    local before
    before=$(on 1 rev)
    echo bad >"$D/site"
    start_service "$D/log"
    fails_with "the revision $before" quorumfs rollback "$D"
    quorumfs rollback "$D/site"
    chmod -R o-r "$D"
    logs_more "$D/log"
    fails_with 'is still being written' quorumfs rollback "$D"
    is_whole "$D/log"
}

@test "publish --undo leaves what is excluded, and a log that has begun since" {
    local publisher
    "$QUORUMFS" follow "$D" "$live" --timeout 1h >out 2>&1 3>&- --check \
        "! grep bad site || { until [ -e $S/go ]; do sleep 0.05; done; false; }" &
    jobs+=($!)
    has site good
    mkdir "$D/logs"
    start_service "$D/logs/old"
    echo bad >src/site
    "$QUORUMFS" publish src "$D" --exclude /logs/ --wait --undo --timeout 1h 2>said 3>&- &
    publisher=$!
    becomes site bad cat "$D/site"
    echo closed >"$D/logs/closed"
    start_service "$D/new"
    touch go
    ! wait $publisher || false
    grep 'has undone it' said || fail "$(<said)"
    same files "$(cat "$D"/{site,logs/closed} | xargs)" 'good closed'
    logs_more "$D/logs/old"
    is_whole "$D/logs/old"
    is_whole "$D/new"
}
