#!/usr/bin/env bats
# A start raises an old cluster to level 7 before it serves. It says for whom it waits, and gives up.
# shellcheck disable=SC2016,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load old

setup() { OLD=$(program_of "$RELEASE_OF_LEVEL_6"); }
teardown() { leave_own_cluster; }

old_cluster_runs() { # old_cluster_runs SIZE
    enter_own_cluster "$1"
    by "$OLD" cluster_init
    by "$OLD" members_start
    wait_all_serve
    write_on 1 f old
}

address_of() { tr , '\n' <<<"$CLUSTER_LIST" | sed -n "s/^$1=//p"; }
missing() { echo "member $1 at \"$(address_of "$1")\" is missing"; }
is_not_served() { if on "$1" mounted || [ -e "m$1.exit" ]; then fail "member $1 does not wait"; fi; }

# bats test_tags=slow
@test "a member waits for a majority and names it, and the last one comes by the log" {
    old_cluster_runs 3
    all_killed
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
@test "a start fails at its deadline or at a signal, and the old release can go on" {
    local said status=0
    needs_failpoints
    old_cluster_runs 3
    all_killed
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

    by "$OLD" members_start
    wait_all_serve
    all_say 'level: 6'
    everywhere f old
}

# bats test_tags=timed
@test "the deadline is five minutes" {
    local began=$SECONDS
    old_cluster_runs 3
    all_killed
    fails_with 'has not come to level 7 in 5 minutes' within 400 "$QUORUMFS" mount d1 m1 -f
    ((SECONDS - began >= 300))
}

# bats test_tags=slow
@test "under a leader of 0.10.0 a member waits for all, and names the one that is down" {
    local before
    before=$(program_of "$RELEASE_BEFORE")
    old_cluster_runs 5
    all_killed
    by "$before" members_start 1 2 3
    wait_until 60 write_on 1 g more
    on 4 daemon_launch
    logs 4 "waits for all members, since a leader of 0.10.0 [^;]*; $(missing 5) [^;]*$"
    is_not_served 4
    same "the cluster's level" "$(said_by 1 level)" 6
    by "$before" members_start 5
    on 4 member_ready
    wait_until 30 all_say 'level: 7'
    everywhere g more
}

# bats test_tags=slow
@test "a lone member that finds damage does not wait" {
    needs_failpoints
    old_cluster_runs 1
    member_end 1
    allow_log 'damaged|cannot apply|no session'
    touch held
    QUORUMFS_TEST_CACHE_BYTES=1 QUORUMFS_FAILPOINTS=replica.session=hold:$PWD/held on 1 daemon_launch
    wait_until 60 sh -c '[ "$(grep -c "member 1 leads" m1.log)" = 2 ]'
    dd if=/dev/zero of=d1/state-1.db bs=4K seek=2 count=100 conv=notrunc status=none
    rm held
    on 1 daemon_gone 1
    logs 1 'is damaged, so it cannot come to level 7: restore a backup'
}

# bats test_tags=slow
@test "a reader waits for the members, and then follows them to the level" {
    local before
    before=$(program_of "$RELEASE_BEFORE")
    old_cluster_runs 1
    within 60 "$OLD" init d2 --join "$(within 60 "$OLD" invite m1 --reader --leaf)"
    by "$OLD" members_start 2
    wait_until 30 file_is 2 f old
    member_end 2
    member_end 1
    by "$before" members_start 1
    allow_log 'relay: '
    on 2 daemon_launch
    logs 2 'waits for a member at that level: upgrade and start the members first'
    is_not_served 2
    same "the cluster's level" "$(said_by 1 level)" 6
    member_end 1
    members_start 1
    on 2 member_ready
    same "the reader's level" "$(said_by 2 level)" 7
    file_is 2 f old
}

# bats test_tags=slow
@test "a database of format 2 is refused, and stays as it is" {
    local remedy='its format is 2: mount it once with 0.10.0'
    old_cluster_runs 1
    member_end 1
    python3 -c 'import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
db.executescript("UPDATE meta SET format = 2")
db.close()' d1/state-1.db
    cp d1/state-1.db backup.db
    fails_with "$remedy" quorumfs mount d1 m1 -f
    fails_with "$remedy" quorumfs check d1
    fails_with "$remedy" quorumfs restore backup.db restored
    cmp d1/state-1.db backup.db
}
