# inotify for a commit of many files, which several workers tell at once. Member 1 writes, and member 2 has the watcher.
load ../lib/harness
load ../lib/cluster
setup_file() {
    cluster_file 3
    member_stop 2
    QUORUMFS_TEST_INJECT=$QFS_ROOT/inject members_start 2
    wait_all_serve
}
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    EVENTS=$QFS_ROOT/events$BATS_TEST_NUMBER
    mkdir "$M1/$T"
}
teardown() {
    [ -z "${recorder:-}" ] || recorded
    leave_cluster_test
}

# ---- Helpers ----

metric() { timeout 10 sed -n "s/^quorumfs_$1 //p" "$M2/.quorum/metrics"; }
waiting_is() { [ "$(metric replay_waiting)" = "$1" ]; }
inject_on_2() { QUORUMFS_TEST_INJECT=$QFS_ROOT/inject within 60 inject "$@" >/dev/null; }

# stage TXN NAME...: a transaction gives these files a new content.
stage() {
    local name txn=$M1/.quorum/txn/$1
    mkdir "$txn"
    for name in "${@:2}"; do echo "$1" >"$txn/tree/$T/$name"; done
}

# commit TXN...: commits them one after the other, and waits until member 2 has them.
commit() {
    local txn
    for txn; do echo >"$M1/.quorum/txn/$txn/commit"; done
    for txn; do rmdir "$M1/.quorum/txn/$txn"; done
    on 2 rev >/dev/null
}

record() {
    wait_until 60 waiting_is 0
    events "$EVENTS" "$M2/$T" 3>&- &
    recorder=$!
    wait_until 10 test -e "$EVENTS.ready"
}

recorded() {
    kill "$recorder"
    wait "$recorder"
    recorder=
}

# each_has EVENTS NAME...: prints these events for each name.
each_has() {
    local event name
    for name in "${@:2}"; do
        for event in $1; do printf '%s\t%s\n' "$name" "$event"; done
    done
}

by_name() { LC_ALL=C sort -s -k1,1; }

# Prints the first letters of the names in the order of their events, without repetitions.
letters() { cut -f 2 "$EVENTS" | cut -c 1 | uniq | paste -sd ' '; }

# ---- Tests ----

@test "each file of a large commit gets exactly its events, and none of a later revision comes between them" {
    stage old a{1..300} b{1..100} c1
    commit old
    record
    stage first a{1..150} a-new{1..3} a{151..300}
    stage second b{1..100}
    stage third c1
    commit first second third
    wait_until 60 waiting_is 0
    recorded
    same revisions "$(letters)" "a b c"
    {
        each_has 'MODIFY CLOSE_WRITE' a{1..300} b{1..100} c1
        each_has 'CREATE MODIFY CLOSE_WRITE' a-new{1..3}
    } | by_name >"$EVENTS.expected"
    cut -f 2- "$EVENTS" | by_name | diff -u "$EVENTS.expected" -
}

@test "a file that a local operation holds is passed by the contents of its revision, but not by a later one" {
    needs_failpoints
    stage old a b{1..20} c
    commit old
    record
    inject_on_2 lock "$T/a"
    stage first a b{1..20}
    stage second c
    commit first second
    wait_until 30 waiting_is 2
    inject_on_2 unlock "$T/a"
    wait_until 60 waiting_is 0
    recorded
    same order "$(letters)" "b a c"
}
