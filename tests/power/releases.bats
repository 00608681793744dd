#!/usr/bin/env bats
# Three members of an earlier release lose power, and come back with this one. Acknowledged writes
# are then only in their logs, and their databases are at different revisions.
# QFS_RELEASE is the commit of that release, by default that of 0.4.1.
# bats file_tags=slow
# shellcheck disable=SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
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

# From level 6 on, a chmod gives a key of etcd a new revision. So this one fails if the log of
# 0.2.0 is applied by today's rules.
swap_key() {
    local seen
    chmod $((count % 2 ? 600 : 644)) "$M1/key"
    seen=$(ctl get /key -w fields | sed -n 's/^"ModRevision" : //p')
    printf 'mod("/key") = "%s"\n\nput /key %s\n\n\n' "$seen" "$count" | ctl txn >answer
    grep -qx SUCCESS answer
}

write_some() { # write_some NAME
    write_on 1 "$1" "$1"
    within 60 flock "$M1/$1" mv "$M1/$1" "$M1/$1.moved"
    swap
    swap_key
}

listed() { (cd "$1" && cat .quorum/history/counter/* key && fact counter mod_revision && grep '' ./*.moved); }

stored_revision() { # stored_revision N: of its database without the log
    rm -rf copy && mkdir copy && cp "d$1"/state-*.db* copy/
    python3 -c 'import sqlite3, sys
print(*sqlite3.connect(sys.argv[1]).execute("SELECT rev FROM meta").fetchone())' copy/state-*.db
}

# The hash that `check` prints covers all that is replicated, and not only the tree.
states_are_equal() {
    local id
    for id in $(members); do within 60 "$QUORUMFS" check "d$id"; done >checked
    grep -o 'applied [0-9]* of term .*' checked | sort -u >states
    [ -s states ]
    same "indexes with several states" "$(cut -d' ' -f2 states | uniq -d)" ''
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
    ETCD=127.0.0.1:$(api_port)
    QUORUMFS_ETCD=http://$ETCD by "$OLD" on 1 daemon_launch
    by "$OLD" members_start 2 3
    on 1 member_ready
    wait_all_serve
    hand_over 1
    write_on 1 counter 0
    wait_until 60 ctl put /key 0
    write_some first
    member_pause 3
    write_some second
    wait_until 60 file_is 2 counter "$count"
    sync -f d2
    for moment in 1 2 3; do
        write_some "last$moment"
        lengths[moment]=$(stat -c %s record)
        revisions[moment]=$(fact "$M1/key" mod_revision)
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
        states_are_equal
        unplug
        ((!met)) || in_hunt || break
    done
    ((met)) || fail "at no moment was the last swap only in the logs"
}
