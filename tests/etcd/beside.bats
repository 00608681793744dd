#!/usr/bin/env bats
# Beside etcd 3.5: roles, the way back, and what only that release can do.

load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/etcd

setup_file() {
    local programs
    programs=$("$BATS_TEST_DIRNAME/newer.sh")
    export PATH=$programs:$PATH
    root_file
    allow_log 'etcd: refused'
}
teardown_file() { nothing_left; }

# Each test has an empty quorumfs at $OURS, which ctl talks to, and an empty etcd at $THEIRS.
setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    DIR=$S/data ETCD=127.0.0.1:$(api_port) THEIRS=http://127.0.0.1:$(api_port) OURS=http://$ETCD
    mkdir "$S"
    "$QUORUMFS" init "$DIR" --bump-revision 1000000 --max-value 2M
    serve_start
    theirs_start
}

teardown() {
    etcd_end
    serve_stop && log_check
}

theirs() { ETCD=$THEIRS ctl "$@"; }
migrate() { within 120 "$QUORUMFS" migrate "$@" 3>&-; }

theirs_start() {
    etcd_launch "$THEIRS" --bcrypt-cost 4 --heartbeat-interval 20 --election-timeout 200 "$@"
    ETCD=$THEIRS wait_until 20 get /health --fail
}

# bump N: what the move's warning says to type.
bump() {
    theirs snapshot save "$S/s.db"
    etcd_end
    rm -r "$S/etcd"
    etcdutl snapshot restore "$S/s.db" --bump-revision "$1" --mark-compacted --data-dir "$S/etcd"
    theirs_start
}

# bats test_tags=long
@test "what we allow, etcd allows too" {
    within 900 python3 -B "$BATS_TEST_DIRNAME/allowed.py" "$THEIRS" "$OURS" "$QFS_SEED" 5000 3>&-
}

# bats test_tags=long
@test "after each move there or back, the same calls get the same answers" {
    within 900 python3 -B "$BATS_TEST_DIRNAME/moving.py" "$QUORUMFS" "$THEIRS" "$OURS" "$QFS_SEED" 12 3>&-
}

# bats test_tags=slow
@test "the way back says how to raise the revisions, and then an old watch hears that it is too old" {
    local said revision
    ctl put /k v
    revision=$("$QUORUMFS" control revision --mount "$DIR")
    said=$(migrate "$OURS" "$THEIRS" --to-etcd --once 2>&1)
    has "$said" 'does not begin above revision'
    [[ $said =~ --bump-revision\ ([0-9]+)\ --mark-compacted ]]
    bump "${BASH_REMATCH[1]}"
    same "the key" "$(theirs get /k --print-value-only)" v
    has "$(theirs watch /k --rev "$revision" 2>&1 || true)" compacted
    same "a move into that etcd" "$(migrate "$OURS" "$THEIRS" --to-etcd --once --replace 2>&1 >/dev/null)" ''
}

# bats test_tags=slow
@test "a snapshot of an etcd whose revisions were raised is moved" {
    theirs put /k v
    bump 1000
    theirs snapshot save "$S/bumped.db"
    has "$(migrate "$S/bumped.db" "$OURS")" '1 key'
    same "the key" "$(ctl get /k --print-value-only)" v
}

# bats test_tags=slow
@test "keys of API 2 are said to be left behind" {
    etcd_end
    theirs_start --enable-v2
    same "without such keys" "$(migrate "$THEIRS" "$OURS" --once 2>&1 >/dev/null)" ''
    ETCD=$THEIRS get /v2/keys/service -X PUT -d value=v --fail
    has "$(migrate "$THEIRS" "$OURS" --once 2>&1)" 'left behind: the keys of API 2'
}

# bats test_tags=long
@test "no page has more than 64M, and all keys of a large etcd come" {
    local n odd=$'\xff\xff'
    for n in {1..40}; do
        { echo && seq -f "put /a/$((n % 3))/$n/%g v" 120 && echo && echo; } | theirs txn >/dev/null
    done
    for n in {1..90}; do head -c 1400000 /dev/zero | theirs put "/b/$n" >/dev/null; done
    for n in / /a /a/0 /a0 "/a/$odd" "$odd" "${odd}x"; do theirs put "$n" v; done
    etcd_end
    theirs_start --log-level debug
    has "$(migrate "$THEIRS" "$OURS" --once)" '4897 keys'
    same keys "$(ctl get --prefix '' --keys-only | md5sum)" "$(theirs get --prefix '' --keys-only | md5sum)"
    n=$(grep -o '"response size":[0-9]*' "$S/etcd.log" | cut -d: -f2 | sort -n | tail -n 1)
    ((n > 10 << 20 && n <= 64 << 20)) || fail "the largest page had $n bytes"
}
