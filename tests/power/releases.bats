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
    write_on 1 "$1" "$1"
    within 60 flock "$M1/$1" mv "$M1/$1" "$M1/$1.moved"
    swap
}

listed() { (cd "$1" && cat .quorum/history/counter/* && fact counter mod_revision && grep '' ./*.moved); }

stored_revision() { # stored_revision N: of its database without the log
    rm -rf copy && mkdir copy && cp "d$1"/state-*.db* copy/
    python3 -c 'import sqlite3, sys
print(*sqlite3.connect(sys.argv[1]).execute("SELECT rev FROM meta").fetchone())' copy/state-*.db
}

# Member 3 falls behind, and the database of member 2 is flushed later. So they differ for certain.
# Then the moment after each of three more swaps is noted.
record_writes() {
    local id moment count=0
    for id in $(members); do truncate -s 320M "images/d$id" && mkfs.ext4 -q "images/d$id"; done
    recording_begins
    rmdir d?/lost+found
    chmod 700 d?
    by "$OLD" cluster_init
    by "$OLD" members_start
    wait_all_serve
    hand_over 1
    write_on 1 counter 0
    write_some first
    member_pause 3
    write_some second
    wait_until 60 file_is 2 counter "$count"
    sync -f d2
    for moment in 1 2 3; do
        write_some "last$moment"
        lengths[moment]=$(stat -c %s record)
        revisions[moment]=$(fact "$M1/counter" mod_revision)
        trees[moment]=$(listed "$M1")
    done
    all_killed
    recording_ends
}

@test "writes that are only in the old logs are all there, and the members are equal" {
    local id moment stored met=0 lengths=() revisions=() trees=()
    record_writes
    for moment in 3 2 1; do
        rm -rf cut
        disks cut images record cut "$QFS_SEED.$moment" --at "${lengths[moment]}"
        plug_in cut
        stored=$(for id in $(members); do stored_revision "$id"; done | sort -nu)
        # A checkpoint may just have flushed the last swap.
        if (($(wc -l <<<"$stored") > 1 && $(tail -1 <<<"$stored") < revisions[moment])); then met=1; fi
        members_start
        all_say 'level: 7'
        for id in $(members); do same "the tree on member $id" "$(listed "m$id")" "${trees[moment]}"; done
        wait_until 30 hashes_agree
        all_killed
        for id in $(members); do within 60 "$QUORUMFS" check "d$id"; done
        unplug
        ((!met)) || in_hunt || break
    done
    ((met)) || fail "at no moment was the last swap only in the logs"
}
