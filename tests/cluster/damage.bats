#!/usr/bin/env bats
# A member with a damaged database serves nothing wrong, and fetches another one by itself.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/disks

setup_file() {
    cluster_file 3 && allow_readers && readers_add r1 || return 1
    allow_log 'damaged|corrupt|fetching the database|copy of the database|without a quorum'
}
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

hash_of() { cat "$QFS_ROOT/m$1/.quorum/hash"; }
is_mended() { [ "$(cat "$QFS_ROOT/m$1/.quorum/health")" = ok ] && [ "$(hash_of "$1")" = "$(hash_of "$2")" ]; }
installs_of() { grep -c 'is installed' "$QFS_ROOT/m$1.log" || true; }
has_installed() { (($(installs_of "$1") > ${2:-0})); } # has_installed N [MORE_THAN]

@test "a name that the disk has changed is not served, and the scrub has the database replaced" {
    write_on 1 "$T-private-name" secret
    file_is 3 "$T-private-name" secret
    member_stop 3
    flip_text 3 "$T-private-name"
    members_start 3
    wait_until 60 has_installed 3
    wait_until 60 is_mended 3 1
    file_is 3 "$T-private-name" secret
    same "its role" "$(cat "$M1/.quorum/members/3/role")" voter
    same "its databases" "$(echo "$QFS_ROOT"/d3/state-*.db)" "$(database_of 3)"
    same "deleted databases" "$(find "/proc/$(on 3 daemon_pid)/fd" -lname '*.db (deleted)')" ''
}

@test "a member whose database cannot be opened votes, shows no empty tree, and is mended" {
    write_on 1 "$T" kept
    hand_over 1
    member_stop 3
    head -c 50000 /dev/urandom >"$(database_of 3)"
    member_pause 1
    member_pause 2
    QUORUMFS_TIMEOUT=300ms members_start 3
    says 3 'the database is damaged'
    fails_with 'Input/output error' ls "$M3/.quorum/local"
    member_resume 1
    member_resume 2
    wait_until 60 is_mended 3 1
    wait_until 30 write_on 3 "$T.later" works
    wait_until 30 cp "$M3/$T" "$QFS_ROOT/read" # its timeout is still short
    holds "$QFS_ROOT/read" 'kept\n'
    caught_up r1
    member_stop 3
}

# bats test_tags=slow
@test "a leader whose writer meets damage hands over, and loses no write" {
    local pid
    allow_log 'commit: commit of'
    write_on 1 "$T" "$(yes "content-of-$T" | head -1000)"
    file_is 2 "$T" "$(cat "$M1/$T")"
    member_stop 2
    flip_text 2 "content-of-$T" 500
    members_start 2
    pid=$(on 2 daemon_pid)
    hand_over 2 || true # it may have found the damage already
    echo more >>"$M1/$T"
    wait_until 60 has_installed 2
    wait_until 60 is_mended 2 1
    same "its last line" "$(tail -1 "$M2/$T")" more
    same "its process" "$(on 2 daemon_pid)" "$pid"
}

# bats test_tags=slow
@test "two damaged members are mended by the third, whatever has become of their files" {
    local damage id installs=()
    for damage in 'rm "$0"' 'truncate -s 9000 "$0"' 'echo x >"${0%/*}/CURRENT"' 'rm "${0%/*}/CURRENT"' \
        'dd if=/dev/zero of="$0" bs=4096 seek=2 count=3 conv=notrunc status=none'; do
        wait_until 30 write_on 1 "$T" "$damage"
        member_kill 2
        member_kill 3
        for id in 2 3; do
            installs[id]=$(installs_of $id)
            rm -f "$(database_of $id)-wal"
            sh -c "$damage" "$(database_of $id)"
        done
        members_start 2 3
        for id in 2 3; do
            wait_until 90 has_installed $id "${installs[id]}"
            wait_until 90 is_mended $id 1
            file_is $id "$T" "$damage"
        done
    done
}

# bats test_tags=slow
@test "a running member drops a damaged file of its log, and can start again" {
    local file at
    member_stop 3
    QUORUMFS_TEST_SCRUB_MS=500 members_start 3
    write_on 1 "$T" "entry-of-$T" && write_on 1 "$T.later" more
    file_is 3 "$T.later" more
    IFS=: read -r file at _ < <(grep -Habo "entry-of-$T" "$QFS_ROOT"/d3/raft/*)
    printf '#' | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
    wait_until 60 grep -q 'is intact again' "$QFS_ROOT/m3.log"
    member_kill 3
    members_start 3
    wait_until 60 is_mended 3 1
    file_is 3 "$T" "entry-of-$T"
}

# A directory in the place of the next database puts the fetch off.
# bats test_tags=slow
@test "a member that fetches a database after the others have wiped wipes too" {
    local next
    write_on 1 "$T" "$(yes content-of-wiped | head -1000)"
    write_on 1 "$T-secret" hunter2
    file_is 3 "$T-secret" hunter2
    member_stop 3
    flip_text 3 content-of-wiped 500
    next=$(database_of 3) && next=${next##*-} && next=$QFS_ROOT/d3/state-$((${next%.db} + 1)).db
    mkdir "$next"
    echo more >>"$M1/$T"
    members_start 3
    rm "$M1/$T-secret" && echo wipe >"$M1/.quorum/compact"
    wait_until 60 eval "! grep -rq hunter2 '$QFS_ROOT'/d[12]"
    rmdir "$next"
    wait_until 90 is_mended 3 1
    ! grep -rl hunter2 "$QFS_ROOT/d3" || false
}

# bats test_tags=slow
@test "a cluster of one names the page and the way back, and serves the other files" {
    within 60 "$QUORUMFS" init "$QFS_ROOT/dalone" 3>&-
    members_start alone
    write_on alone lost "$(yes content-of-lost | head -1000)"
    write_on alone kept "$(yes content-of-kept | head -1000)"
    member_stop alone
    flip_text alone content-of-lost 500
    QUORUMFS_TIMEOUT=3s members_start alone
    wait_until 30 says alone 'damaged (page [0-9]* has a wrong checksum).*Restore a backup'
    fails_with 'Input/output error' cat "$QFS_ROOT/malone/lost"
    same kept "$(sort -u "$QFS_ROOT/malone/kept")" content-of-kept
    run within 3 bash -c "echo more >>'$QFS_ROOT/malone/lost'" # this can never be applied
    wait_until 30 says alone 'only .quorum/local is served'
    member_kill alone
    members_start alone
    same "kept after a start" "$(sort -u "$QFS_ROOT/malone/.quorum/local/kept")" content-of-kept
    member_stop alone
    fails_with damage "$QUORUMFS" check "$QFS_ROOT/dalone"
}

# It comes last, since it leaves member 1 out of the cluster.
# bats test_tags=slow
@test "a member keeps the last copy of writes that the disk of another one has lost" {
    local status=0
    allow_log 'the leader lacks committed'
    readers_end # one that has got the lost write stops by itself: see fleet.bats
    hand_over 1
    member_stop 3
    member_pause 2
    cp -a "$QFS_ROOT/d2" "$QFS_ROOT/before"
    member_resume 2
    wait_until 30 write_on 1 "$T" acknowledged # a long pause has cost the majority
    member_kill 2
    member_kill 1
    rm -r "$QFS_ROOT/d2" && mv "$QFS_ROOT/before" "$QFS_ROOT/d2"
    members_start 2 3
    wait_until 30 write_on 2 "$T.later" more
    within 60 "$QUORUMFS" mount -f "$QFS_ROOT/d1" "$M1" 2>"$QFS_ROOT/said" 3>&- || status=$?
    same status "$status" 1
    grep 'the leader lacks committed changes' "$QFS_ROOT/said"
    umount -l "$M1" 2>/dev/null || true
    within 60 "$QUORUMFS" mount -f "$QFS_ROOT/d1" "$M1" 3>&- || status=$?
    same "the status of each later start" "$status" 3
    "$QUORUMFS" restore "$QFS_ROOT/d1" "$QFS_ROOT/saved"
    grep -q acknowledged "$QFS_ROOT"/saved/state-*.db
}
