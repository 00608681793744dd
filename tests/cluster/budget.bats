#!/usr/bin/env bats
# One budget for the disks: what does not fit gets ENOSPC, changes nothing, and stops no member.
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/disks

setup_file() {
    export CLUSTER_SIZE=3
    root_file && allow_coming_and_going && allow_full_disks || return
    allow_log '2 voters|fetching the database|copy of the database|the new copy does not fit|removed to free disk space'
    # All parts of a commit of 60M have to be stored within one timeout.
    is_timed || local -x QUORUMFS_TIMEOUT=5m
    small_disk 1 600m && small_disk 2 600m && small_disk 3 600m && cluster_init && members_start &&
        wait_all_serve
}
teardown_file() { disks_cluster_end; }
setup() { enter_cluster_test && wait_until 60 all_have_room && mkdir "$M1/$T"; }
teardown() {
    make_room 1 && make_room 2 && make_room 3
    within 120 rm -rf "$M1/$T"
    leave_cluster_test
}

df_of() { echo $(($(stat -f -c '%a * %S' "$QFS_ROOT/m$1") >> 20)); }
df_is_below() { (($(df_of "$1") < $2)); }
may_fail_becomes() { wait_until 120 test_may_fail "$1"; }
test_may_fail() { [ "$(said_by 1 may_fail)" = "$1" ]; }

# The members learn only a little later that the last teardown has made room.
all_have_room() { ! df_is_below 1 60 && ! df_is_below 2 60 && ! df_is_below 3 60 && test_may_fail 1; }

# in_one_transaction N: makes so many files of 1M, of which nothing but the size is sent.
in_one_transaction() {
    local txn=$M1/.quorum/txn/$T rc=0
    mkdir "$txn"
    seq -f "$txn/tree/$T/f%g" "$1" | xargs truncate -s 1M
    within 120 bash -c "echo >'$txn/commit'" || rc=$?
    rmdir "$txn"
    return $rc
}

@test "a transaction counts by what it writes, on the fullest voter that the majority needs" {
    local before
    hand_over 1
    fill_disk 2 $((100 << 20))
    fill_disk 3 $((90 << 20))
    # Member 3 may report its room while its disk is being filled, and 60M fit if df shows 37M.
    wait_until 30 df_is_below 1 30
    before=$(cat "$M1/.quorum/revision")
    fails_with 'No space left' in_one_transaction 60
    same revision "$(cat "$M3/.quorum/revision")" "$before"
    write_on 3 "$T/small" fits
    make_room 2
    wait_until 30 in_one_transaction 10
}

# bats test_tags=slow
@test "a leader without room hands over, and writes go on" {
    hand_over 1
    fill_disk 1 $((20 << 20))
    wait_until 30 is_led_by_another 1
    wait_until 30 write_on 2 "$T/f" "goes on"
}

# bats test_tags=slow
@test "a disk without inodes counts as full, and its member goes on when it has some" {
    local disk
    disk=$(disk_of 3)
    hand_over 3
    mount -o "remount,nr_inodes=$(($(stat -f -c '%c - %d' "$disk") + 5))" "$disk"
    may_fail_becomes 0
    wait_until 30 is_led_by_another 3 # a write has to fit on the leader
    write_on 1 "$T/f" meanwhile
    mount -o remount,nr_inodes=100000 "$disk"
    may_fail_becomes 1
    wait_until 60 file_is 3 "$T/f" meanwhile
}

# bats test_tags=slow
@test "what df shows can be published at once, and a larger one leaves nothing behind" {
    local id size
    for id in 1 2 3; do fill_disk $id $((170 << 20)); done
    wait_until 30 df_is_below 1 60
    mkdir "$QFS_ROOT/$T"
    for id in $(seq 60); do head -c 1M /dev/urandom >"$QFS_ROOT/$T/$id"; done
    size=$(df_of 1)
    ((size > 20))
    fails_with 'no space left' "$QUORUMFS" publish "$QFS_ROOT/$T" "$M1/$T"
    same "files" "$(ls "$M2/$T")" ''
    becomes "room" yes bash -c "((\$(stat -f -c '%a * %S' '$M1') >> 20 >= $size / 2)) && echo yes"
    size=$(df_of 1)
    for id in $(seq $((size + 1)) 60); do rm "$QFS_ROOT/$T/$id"; done
    within 120 "$QUORUMFS" publish "$QFS_ROOT/$T" "$M1/$T" >/dev/null
    diff -r "$QFS_ROOT/$T" "$M3/$T"
    rm -r "${QFS_ROOT:?}/$T"
}

# bats test_tags=timed
@test "a voter that the tree has outgrown costs no history, and comes back when the database has shrunk" {
    local i before
    hand_over 1
    before=$(said_by 1 compacted)
    fill_disk 3 $((110 << 20))
    head -c 1M /dev/urandom >"$QFS_ROOT/piece"
    for i in $(seq 260); do wait_until 30 cp "$QFS_ROOT/piece" "$M1/$T/$i"; done
    may_fail_becomes 0
    rm "$M1/$T"/*
    same compacted "$(said_by 1 compacted)" "$before"
    cp "$M1/.quorum/revision" "$M1/.quorum/compact"
    may_fail_becomes 1
    member_stop 2
    write_on 3 "$T/f" "goes on"
    members_start 2
}

# bats test_tags=timed
@test "history gives way for a backup on a follower" {
    local i
    hand_over 1
    for i in $(seq 150); do head -c 1M /dev/urandom >"$M1/$T/f"; done
    fill_disk 3 $((160 << 20))
    within 120 "$QUORUMFS" backup "$M3" "$QFS_ROOT/backup.db" >/dev/null
    (($(stat -c %s "$QFS_ROOT/backup.db") < 100 << 20))
    rm "$QFS_ROOT/backup.db"
}

# bats test_tags=slow
@test "members that were killed on full disks start, and let files be deleted" {
    local id
    allow_log 'no session yet|for reading: a disk is full'
    for id in $(seq 40); do head -c 1M /dev/urandom >"$M1/$T/$id"; done
    all_killed
    for id in 1 2 3; do fill_disk $id 0; done
    members_start
    wait_until 60 rm "$M1/$T/1"
    wait_until 60 rm "$M2/$T/2" # each member gets its session in its own time
    rm "$M2/$T"/*
}
