#!/usr/bin/env bats
# A tree of readers under trouble. Each of three members feeds one reader, and each reader two. So of
# the five readers at least three are fed by others.
# shellcheck disable=SC2016,SC2153,SC2154
bats_require_minimum_version 1.5.0
load ../lib/harness
load ../lib/cluster
load ../lib/readers

ALL=(r1 r2 r3 r4 r5)

start() {
    local name
    for name; do
        QUORUMFS_FEEDS=2 QUORUMFS_FAILPOINTS="store.diverge=while:$QFS_ROOT/odd-$name" \
            on "$name" daemon_launch || return 1
    done
    for name; do wait_until 60 reader_is_fed "$name" || return 1; done
}

setup_file() {
    local name line
    export QUORUMFS_FEEDS=1
    [ "${QFS_FAILPOINTS:-1}" != 1 ] || export QUORUMFS_TEST_MARKER_BYTES=1000000 # members forget their log soon
    cluster_file 3 --max-value 16M && allow_readers && line=$(reader_line --uses 5) || return 1
    allow_log 'serving .* before it has caught up'
    for name in "${ALL[@]}"; do reader_join "$name" "$line" >/dev/null && start "$name" || return 1; done
}
teardown_file() { readers_end && cluster_file_end; }
setup() {
    local name
    enter_cluster_test
    for name in "${ALL[@]}"; do member_runs "$name" || start "$name"; done
    wait_until 60 is_settled
}
teardown() {
    local name
    exec 9>&-
    for name in $(readers); do member_resume "$name"; done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    for name in $(readers) 8 9; do # what a failed test has added would keep the next one from settling
        [[ " ${ALL[*]} " == *" $name "* ]] || ! member_runs "$name" 2>/dev/null || member_kill "$name"
    done
    leave_cluster_test
}

# All are fed, none by the leader, and no follower has more than its place.
is_settled() {
    local id lead
    lead=$(leader) && [ "$(said_by "$lead" readers_fed)" = 5 ] || return 1
    for id in $(members); do (($(said_by "$id" readers_direct) <= (id != lead))) || return 1; done
}

# pair: sets $parent and $child to two readers of which one feeds the other.
pair() {
    for parent in "${ALL[@]}"; do
        for child in "${ALL[@]}"; do
            [ "$(said_by "$child" parent)" != "$(reader_id "$parent")" ] || return 0
        done
    done
    fail "no reader feeds another one"
}

hash_of() { within 30 cat "$QFS_ROOT/m$1/.quorum/hash"; }
agrees() { [ "$(hash_of "$1")" = "$(hash_of 1)" ]; }
all_agree() { for name in $(readers); do wait_until 60 agrees "$name" || return 1; done; }
has_left() { reader_is_fed "$1" && [ "$(said_by "$1" parent)" != "$2" ]; }
times_logged() { grep -c "$2" "$QFS_ROOT/m$1.log" || true; }
has_logged_more() { (($(times_logged "$1" "$2") > $3)); }

# megabytes N: writes so much to the log, and leaves little in the tree.
megabytes() {
    for _ in $(seq "$1"); do
        head -c 1M /dev/urandom | within 60 dd of="$M1/$T.large" bs=1M iflag=fullblock conv=fsync status=none
    done
}

@test "the child of a killed reader goes on, and keeps its lock" {
    local parent child
    pair
    write_on "$child" "$T" before
    exec 9<"$QFS_ROOT/m$child/$T"
    within 30 flock 9
    member_kill "$parent"
    write_on "$child" "$T.2" after
    file_is 1 "$T.2" after
    run ! within 30 flock -n "$M1/$T" true
    exec 9>&-
    within 30 flock "$M1/$T" true
    all_agree
}

# bats test_tags=slow
@test "a stopped reader delays no write and no other reader, and its child leaves it" {
    local parent child id name
    pair
    id=$(reader_id "$parent")
    member_pause "$parent"
    megabytes 3
    write_on 1 "$T" meanwhile
    wait_until 30 has_left "$child" "$id"
    for name in $(readers | grep -vx "$parent"); do wait_until 30 file_is "$name" "$T" meanwhile; done
    member_resume "$parent"
    all_agree
}

@test "a member that becomes the leader gives its readers away" {
    local id
    for id in $(others "$(leader)"); do [ "$(said_by "$id" readers_direct)" = 0 ] || break; done
    same "readers of the follower" "$(said_by "$id" readers_direct)" 1
    hand_over "$id"
    wait_all_follow
    wait_until 60 is_settled
    write_on r5 "$T" v
    all_agree
}

# bats test_tags=slow
@test "a reader that was away for long gets a copy, and one that was away briefly does not" {
    local copies
    needs_failpoints
    copies=$(times_logged r5 'is installed')
    readers_end r5
    write_on 1 "$T" little
    start r5
    wait_until 30 file_is r5 "$T" little
    same copies "$(times_logged r5 'is installed')" "$copies"
    readers_end r5
    for i in {1..40}; do write_on 1 "$T" "$i"; done # the log keeps some entries whatever their size
    megabytes 10
    start r5
    wait_until 60 has_logged_more r5 'is installed' "$copies"
    write_on r5 "$T" back
    all_agree
}

@test "a reader whose state differs notices it, and takes a member's" {
    local copies
    needs_failpoints
    allow_log 'the data of this reader differs from the cluster'
    copies=$(times_logged r4 'is installed')
    touch "$QFS_ROOT/odd-r4"
    write_on r4 "$T" v
    rm "$QFS_ROOT/odd-r4"
    wait_until 60 has_logged_more r4 'is installed' "$copies"
    on r4 expect_log 'the data of this reader differs from the cluster'
    wait_until 30 write_on r4 "$T" again
    all_agree
}

# bats test_tags=slow
@test "the largest value goes up the tree and down again" {
    local parent child name
    pair
    head -c 16M /dev/urandom >"$QFS_ROOT/large"
    within 120 dd if="$QFS_ROOT/large" of="$QFS_ROOT/m$child/$T" bs=1M conv=fsync status=none
    for name in 1 "${ALL[@]}"; do
        caught_up "$name"
        cmp "$QFS_ROOT/large" "$QFS_ROOT/m$name/$T"
    done
    rm "$M1/$T" "$QFS_ROOT/large"
}

# bats test_tags=timed
@test "the lock of a killed reader ends with its session's time" {
    write_on r3 "$T" v
    exec 9<"$QFS_ROOT/mr3/$T"
    within 30 flock 9
    run ! within 30 flock -w 15 "$M1/$T" true # longer than session-ttl: it is kept alive
    member_kill r3
    within 60 flock "$M1/$T" true
}

lapses() { sed -n 's/^quorumfs_sessions_lapsed_total //p' "$QFS_ROOT/m$(leader)/.quorum/metrics"; }
has_more_lapses() { (($(lapses) > $1)); }

# bats test_tags=timed
@test "a reader that has only written takes a lock after the leader has let its session lapse" {
    local before
    readers_end r3
    start r3
    before=$(lapses)
    write_on r3 "$T" v
    wait_until 60 has_more_lapses "$before"
    write_on r3 "$T" w
    within 30 flock "$QFS_ROOT/mr3/$T" sh -c '! flock -n "$0" true' "$M1/$T"
}

# bats test_tags=timed
@test "after a blackout the readers are back, and none has needed a copy" {
    local name copies
    write_on 1 "$T" before
    all_agree
    copies=$(cat "$QFS_ROOT"/mr?.log | grep -c 'is installed' || true)
    for name in "${ALL[@]}"; do member_pause "$name"; done
    all_killed
    for name in "${ALL[@]}"; do member_kill "$name"; done
    members_start
    start "${ALL[@]}"
    write_on r5 "$T" after
    all_agree
    same copies "$(cat "$QFS_ROOT"/mr?.log | grep -c 'is installed' || true)" "$copies"
}

# bats test_tags=slow
@test "a reader with a full disk says so, delays nobody, and catches up when there is room" {
    allow_log 'the disk of .* is full'
    mkdir "$QFS_ROOT/dr6"
    mount -t tmpfs -o size=96m none "$QFS_ROOT/dr6"
    reader_join r6 "$(reader_line)" >/dev/null
    run ! dd if=/dev/zero of="$QFS_ROOT/dr6/log" bs=1M status=none
    truncate -s -1M "$QFS_ROOT/dr6/log"
    start r6
    run ! dd if=/dev/zero of="$QFS_ROOT/dr6/log" oflag=append conv=notrunc status=none # before it is idle for the first time
    megabytes 3
    write_on r5 "$T" meanwhile
    wait_until 30 says r6 'disk of the data directory is full'
    wait_until 30 file_is r1 "$T" meanwhile
    rm "$QFS_ROOT/dr6/log"
    wait_until 60 file_is r6 "$T" meanwhile
    all_agree
    readers_end r6
    umount "$QFS_ROOT/dr6"
}

# bats test_tags=slow
@test "a reader's directory can be checked, and a new cluster can begin with it" {
    allow_log "is a reader's"
    write_on r2 "$T" saved
    readers_end r2
    within 120 "$QUORUMFS" check "$QFS_ROOT/dr2"
    within 120 "$QUORUMFS" restore "$QFS_ROOT/dr2" "$QFS_ROOT/d9"
    on 9 daemon_start
    file_is 9 "$T" saved
    same readers "$(said_by 9 readers_known)" 0
    on 9 daemon_stop
}

# bats test_tags=slow
@test "a reader does not keep what a member has lost by an old copy of its directory" {
    allow_log 'the data of this reader differs from the cluster|the cluster is at an earlier revision'
    within 60 "$QUORUMFS" init "$QFS_ROOT/d8" --listen "127.0.0.1:$(free_port)"
    on 8 daemon_start
    reader_join r8 "$(INVITER=8 reader_line)" >/dev/null
    write_on 8 f old
    on 8 daemon_stop
    cp -a "$QFS_ROOT/d8" "$QFS_ROOT/d8.old"
    on 8 daemon_start
    start r8
    for i in {1..30}; do write_on 8 f "lost $i"; done
    wait_until 30 file_is r8 f 'lost 30'
    readers_end r8
    on 8 daemon_stop
    rm -r "$QFS_ROOT/d8" && mv "$QFS_ROOT/d8.old" "$QFS_ROOT/d8"
    on 8 daemon_start
    on r8 daemon_launch
    on r8 daemon_gone 1
    on r8 expect_log 'the cluster is at an earlier revision'
    force_unmount "$QFS_ROOT/mr8"
    start r8
    file_is r8 f old
    readers_end r8
    on 8 daemon_stop
}

# bats test_tags=slow
@test "a copy of a reader's directory takes no lock away, and the machine that loses its session says why" {
    allow_log 'writes have to wait|cannot reserve inode numbers|commit of .* failed'
    reader_join r7 "$(reader_line --leaf)" >/dev/null
    cp -a "$QFS_ROOT/dr7" "$QFS_ROOT/dr9"
    start r7
    readers_end r7
    start r7
    start r9 # an old copy now: its number of the start is lower.
    write_on r7 "$T" first
    exec 9<"$QFS_ROOT/mr7/$T"
    within 30 flock 9
    run ! within 60 mkdir "$QFS_ROOT/mr9/$T.d" 9<&-
    on r9 expect_log 'writes have to wait'
    run ! within 30 flock -n "$M1/$T" true
    exec 9>&-
    wait_until 90 write_on r9 "$T" second
    wait_until 30 says r7 'a copy of this reader'
    fails_with 'Stale file handle' mkdir "$QFS_ROOT/mr7/$T.e"
    wait_until 30 file_is r7 "$T" second
    says r7 'remove its data directory, and join again'
    readers_end r7
    rm -r "$QFS_ROOT/dr7"
    reader_join r7 "$(reader_line --leaf)" >/dev/null
    start r7
    write_on r7 "$T" third
    write_on r9 "$T" fourth
    run ! says r7 'a copy of this reader'
    readers_end r7 r9
}

@test "a reader's line makes no member, also if it is changed to look like a member's" {
    local line
    line=$(reader_line)
    fails_with 'not a join token for members' reader_join r11 "${line/#qfr1/qfs1}"
    same members "$(said_by 1 members)" 3
    line=$(within 30 "$QUORUMFS" member add --mount "$M1" 3>&-)
    fails_with 'not a join token for readers' reader_join r12 "${line/#qfs1/qfr1}"
}

# bats test_tags=timed
@test "readers that write much at once lose nothing, and the members keep their leader" {
    local name term writers=()
    term=$(said_by 1 term)
    head -c 1M /dev/urandom >"$QFS_ROOT/value"
    for name in "${ALL[@]}"; do
        for i in {1..8}; do
            within 200 sh -c 'for _ in 1 2 3; do until dd if="$0" of="$1" bs=1M conv=fsync status=none; do :; done; done' \
                "$QFS_ROOT/value" "$QFS_ROOT/m$name/$T.$name.$i" 3>&- &
            writers+=($!)
        done
    done
    allow_log 'commit of .* failed: timed out'
    # A worker counts as stuck after two timeouts, and waits in the kernel behind writers that may each take one.
    allow_log 'replay: replaced a worker that was stuck'
    for i in "${writers[@]}"; do wait "$i"; done
    for name in "$M1/$T".r*; do cmp "$QFS_ROOT/value" "$name"; done
    rm "$M1/$T".r*
    same term "$(said_by 1 term)" "$term"
    all_agree
}

# bats test_tags=slow
@test "a read-only reader tells what is left of a lease, and cannot renew it" {
    reader_join r10 "$(reader_line --read-only --leaf)" >/dev/null
    start r10
    mkdir "$M1/.quorum/leases/$T"
    caught_up r10
    [[ $(within 30 cat "$QFS_ROOT/mr10/.quorum/leases/$T/remaining") == [0-9]* ]]
    fails_with 'Read-only' touch "$QFS_ROOT/mr10/.quorum/leases/$T"
    readers_end r10
}

# bats test_tags=slow
@test "a reader that was away while the members got new keys again and again comes back" {
    local id old
    readers_end "${ALL[@]}"
    for _ in 1 2 3; do
        for id in $(members); do
            old=$(cat "$M1/.quorum/members/$id/key")
            wait_until 30 sh -c 'echo new >"$0"' "$QFS_ROOT/m$id/.quorum/members/$id/key"
            wait_until 30 sh -c '[ "$(cat "$0")" != "$1" ]' "$M1/.quorum/members/$id/key" "$old"
        done
    done
    start "${ALL[@]}"
}

# bats test_tags=timed
@test "half of the inner readers are killed again and again, and no change is lost, repeated or out of order" {
    within 900 python3 -B "$BATS_TEST_DIRNAME/../bench/etcd/fleet.py" halves --program "$QUORUMFS" \
        --dir "$QFS_ROOT" --readers 24 --feeds 3 --files 100 --rounds 10 --seed "${QFS_SEED:-1}" 3>&-
}
