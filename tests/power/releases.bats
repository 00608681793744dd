#!/usr/bin/env bats
# Three members of an earlier release lose power, and come back with this one. Acknowledged writes
# are then only in their logs, and their databases are at different revisions.
# QFS_RELEASE is the commit of that release, by default that of 0.4.1.
# bats file_tags=slow
# shellcheck disable=SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../releases/old
load disks

setup() {
    OLD=$(program_of "${QFS_RELEASE:-$RELEASE_OF_LEVEL_6}")
    enter_own_cluster 3
    mkdir images shown
    allow_log 'the disk of the data directory is slow'
}
teardown() { leave_own_cluster; }

# swap: counts up by a compare-and-swap. Its condition holds only if each revision before it has
# got the same number as when it was acknowledged.
swap() {
    local txn=$M1/.quorum/txn/swap
    mkdir "$txn"
    env echo "mod_revision /counter = $(fact "$M1/counter" mod_revision)" >"$txn/require"
    env echo $((++count)) >"$txn/tree/counter"
    env echo >"$txn/commit"
    rmdir "$txn"
}

write_some() { # write_some NAME
    local i
    for i in 1 2 3; do
        write_on 1 "$1$i" "$1"
        within 60 flock "$M1/$1$i" mv "$M1/$1$i" "$M1/$1$i.moved"
        swap
    done
}

listed() { (cd "$1" && cat .quorum/history/counter/* && fact counter mod_revision && grep '' ./*.moved); }

stored_revision() { # stored_revision N: of its database without the log
    rm -rf copy && mkdir copy && cp "d$1"/state-*.db* copy/
    python3 -c 'import sqlite3, sys
print(*sqlite3.connect(sys.argv[1]).execute("SELECT rev FROM meta").fetchone())' copy/state-*.db
}

@test "writes that are only in the old logs are all there, and the members are equal" {
    local id count=0 before last length round stored
    for id in $(members); do truncate -s 320M "images/d$id" && mkfs.ext4 -q "images/d$id"; done
    recording_begins
    rmdir d?/lost+found
    chmod 700 d?
    by "$OLD" cluster_init
    by "$OLD" members_start
    wait_all_serve
    write_on 1 counter 0
    for id in 2 3; do # a stop flushes the database
        hand_over 1
        write_some "before$id-"
        file_is "$id" counter "$count"
        member_end "$id"
        by "$OLD" members_start "$id"
        wait_all_follow
    done
    write_some last
    before=$(listed "$M1")
    last=$(fact "$M1/counter" mod_revision)
    length=$(stat -c %s record)
    all_killed
    recording_ends

    for round in $(seq "$(rounds_of 1 4)"); do
        rm -rf cut
        disks cut images record cut "$QFS_SEED.$round" --at "$length"
        plug_in cut
        stored=$(for id in $(members); do stored_revision "$id"; done | sort -nu)
        (($(wc -l <<<"$stored") > 1 && $(tail -1 <<<"$stored") < last)) ||
            fail "the case was not met: the databases have the revisions $stored of $last"
        members_start
        all_say 'level: 7'
        for id in $(members); do same "the tree on member $id" "$(listed "m$id")" "$before"; done
        wait_until 30 hashes_agree
        all_killed
        for id in $(members); do within 60 "$QUORUMFS" check "d$id"; done
        unplug
    done
}
