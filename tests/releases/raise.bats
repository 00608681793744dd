#!/usr/bin/env bats
# A start raises an old cluster to level 7 before it serves. It says for whom it waits, and gives up.
# shellcheck disable=SC2016,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load old
load stored

teardown() { leave_own_cluster; }

# old_cluster SIZE FOLDER: members of 0.4.1 at level 6, with a file f. store.sh has the folders.
old_cluster() {
    enter_own_cluster "$1"
    unpack_cluster raise-0.4.1 "$2"
}

missing() { echo "member $1 at \"$(stored_address "$1")\" is missing"; }
is_not_served() { if on "$1" mounted || [ -e "m$1.exit" ]; then fail "member $1 does not wait"; fi; }

# bats test_tags=slow
@test "a member waits for a majority and names it, and the last one comes by the log" {
    old_cluster 3 three
    on 1 daemon_launch
    logs 1 "waits for a majority .*; $(missing 2) .*; $(missing 3) "
    is_not_served 1
    members_start 2
    on 1 member_ready
    same level "$(said_by 1 level) $(said_by 2 level)" '7 7'
    write_on 1 g new
    members_start 3
    everywhere f old
    everywhere g new
    wait_until 30 hashes_agree
}

# bats test_tags=slow
@test "a start fails at its deadline or at a signal, and the data keeps its level" {
    local id said status=0
    needs_failpoints
    old_cluster 3 three
    said=$(QUORUMFS_FAILPOINTS=replica.raise.late=error quorumfs mount d1 m1 2>&1) || status=$?
    same status "$status" 1
    [[ $said == *'warning: '*'It waits for a majority'* ]]
    [[ $said == *'has not come to level 7 in 5 minutes'*"$(missing 2)"*"$(missing 3)"* ]]
    QUORUMFS_FAILPOINTS=replica.raise.late=error fails_with "$(missing 3)" quorumfs serve d2 --etcd off

    on 3 daemon_launch
    logs 3 'waits for a majority'
    kill -TERM "$(on 3 daemon_pid)"
    on 3 daemon_gone 1
    logs 3 'stopped by a signal'

    for id in $(members); do same "the format of member $id" "$(in_database format "d$id")" 8; done
    members_start
    all_say 'level: 7'
    everywhere f old
}

# bats test_tags=timed
@test "the deadline is five minutes" {
    local began=$SECONDS
    old_cluster 3 three
    fails_with 'has not come to level 7 in 5 minutes' within 400 "$QUORUMFS" mount d1 m1 -f
    ((SECONDS - began >= 300))
}

# bats test_tags=slow
@test "a lone member that finds damage does not wait" {
    needs_failpoints
    old_cluster 1 one
    allow_log 'damaged|cannot apply|no session'
    touch held
    QUORUMFS_TEST_CACHE_BYTES=1 QUORUMFS_FAILPOINTS=replica.session=hold:$PWD/held on 1 daemon_launch
    logs 1 'member 1 leads'
    dd if=/dev/zero of=d1/state-1.db bs=4K seek=2 count=100 conv=notrunc status=none
    rm held
    on 1 daemon_gone 1
    logs 1 'is damaged, so it cannot come to level 7: restore a backup'
}

# bats test_tags=slow
@test "a reader waits for the members, and then follows them to the level" {
    old_cluster 1 reader
    allow_log 'relay: '
    on 2 daemon_launch
    logs 2 'waits for a member at that level: upgrade and start the members first'
    is_not_served 2
    members_start 1
    on 2 member_ready
    same "the reader's level" "$(said_by 2 level)" 7
    file_is 2 f old
}

# bats test_tags=slow
@test "a database of format 2 is refused, and stays as it is" {
    local remedy='its format is 2: mount it once with 0.10.0'
    old_cluster 1 one
    sqlite3 d1/state-1.db 'UPDATE meta SET format = 2'
    cp d1/state-1.db backup.db
    fails_with "$remedy" quorumfs mount d1 m1 -f
    fails_with "$remedy" quorumfs check d1
    fails_with "$remedy" quorumfs restore backup.db restored
    cmp d1/state-1.db backup.db
}
