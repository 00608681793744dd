#!/usr/bin/env bats
# The README's four jobs on three members, with a watcher on each. The watchers do not look at the
# files, so the one beside the writer gets the events of a local disk.
load ../lib/harness
load ../lib/cluster

setup_file() {
    local id
    # Otherwise a local change is told twice if its writer has to wait for a processor.
    export QFS_TEST_FAILPOINTS=fs.replay.long=error${QFS_TEST_FAILPOINTS:+,$QFS_TEST_FAILPOINTS}
    needs_failpoints
    export CLUSTER_SIZE=3
    root_file
    allow_coming_and_going
    cluster_init
    for id in 1 2 3; do QUORUMFS_TEST_INJECT=$QFS_ROOT/inject$id on "$id" daemon_launch; done
    for id in 1 2 3; do on "$id" member_ready; done
    wait_all_serve
}

teardown_file() { cluster_file_end; }

setup() {
    needs_failpoints
    enter_cluster_test
    started=() OUT=$QFS_ROOT/$T.events
    mkdir "$M1/$T"
}

teardown() {
    kill "${started[@]}" 2>/dev/null || true
    wait "${started[@]:-0}" 2>/dev/null || true
    leave_cluster_test
}

# ---- Helpers ----

# host N TEXT: runs a piece of shell in the test's directory on member N, in a session of its own.
host() { within 60 setsid -w env -C "$QFS_ROOT/m$1/$T" bash -ec "$2" 3>&-; }

has_told_all() {
    local -x QUORUMFS_TEST_INJECT=$QFS_ROOT/inject$1
    [ "$(inject queued) $(inject own)" = '0 0' ]
}

# all_have_told: each member has applied what was committed, and owes its watchers nothing.
all_have_told() {
    local id
    for id in 1 2 3; do
        on "$id" rev >/dev/null
        wait_until 30 has_told_all "$id"
    done
}

watch_everywhere() {
    local id
    all_have_told
    for id in 1 2 3; do
        watch "$OUT$id" -m -e create,modify,attrib,close_write,move,delete --format '%f %e' "$QFS_ROOT/m$id/$T"
    done
}

# heard_by N NAME: its events on one line. The kernel merges a row of MODIFY if the watcher is slow.
heard_by() { sed -n "s/,CLOSE$//; s/^$2 //p" "$OUT$1" | xargs | sed -E 's/(MODIFY )+MODIFY/MODIFY/g'; }

has_heard() { [[ $(heard_by "$1" "$2") == "$3"* ]]; } # has_heard N NAME EVENTS

# hear NAME EVENTS N...: the watchers on these members get exactly these events, and none follows.
hear() {
    local id last=last$((++ROUND))
    for id in "${@:3}"; do
        wait_until 30 has_heard "$id" "$1" "$2" || break # the comparison below shows both
    done
    all_have_told
    host 3 "mkdir $last"
    for id in "${@:3}"; do
        wait_until 30 grep -q "^$last " "$OUT$id"
        same "the events of $1 on member $id" "$(heard_by "$id" "$1")" "$2"
    done
}

# ---- The jobs ----

@test "a key: each watcher hears of one new file, whose last event is its close" {
    watch_everywhere
    host 1 'echo 4 >workers'
    hear workers 'CREATE MODIFY CLOSE_WRITE' 1 2 3
    everywhere "$T/workers" 4
}

@test "a watch: each watcher hears of one new content, whose last event is its close" {
    local id
    host 1 'echo 4 >workers'
    watch_everywhere
    for id in 1 2 3; do watch "$OUT$id.once" -e close_write --format %e "$QFS_ROOT/m$id/$T/workers"; done
    host 1 'echo 8 >workers'
    for id in 1 2 3; do
        becomes "what the watch of the file on member $id says" CLOSE_WRITE,CLOSE cat "$OUT$id.once"
    done
    everywhere "$T/workers" 8
    hear workers 'MODIFY CLOSE_WRITE' 1 2 3
}

@test "a key with a lease: each watcher hears it come, and go when the lease expires" {
    local lease=../.quorum/leases/web
    watch_everywhere
    host 1 "mkdir $lease; echo 1h >$lease/ttl; echo 10.0.0.7:80 >$lease/keys/$T/web1"
    hear web1 'CREATE MODIFY CLOSE_WRITE' 1 2 3
    everywhere "$T/web1" 10.0.0.7:80
    host 1 "echo 1 >$lease/ttl"
    hear web1 'CREATE MODIFY CLOSE_WRITE DELETE' 1 2 3
}

# flock(1) opens the file only for reading, so a local disk reports no IN_CLOSE_WRITE.
@test "a lock: each watcher hears of the lock's new file, and nothing of later holders" {
    local id
    watch_everywhere
    same output "$(host 2 'flock deploy.lock echo deploying')" deploying
    hear deploy.lock 'CREATE CLOSE_WRITE' 1 3
    hear deploy.lock CREATE 2
    for id in 1 2 3; do host "$id" 'flock deploy.lock true'; done
    hear deploy.lock 'CREATE CLOSE_WRITE' 1 3
    hear deploy.lock CREATE 2
}
