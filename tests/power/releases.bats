#!/usr/bin/env bats
# Three members of an earlier release have lost power, and come back with this one. Acknowledged writes
# are then only in their logs, and their databases are at different revisions.
# QFS_RELEASE is the version of that release, by default 0.4.1. releases/store.sh has the writes.
# bats file_tags=slow
# shellcheck disable=SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../releases/old
load ../releases/stored

setup() { enter_own_cluster 3; }
teardown() { leave_own_cluster; }

# The hash that `check` prints covers all that is replicated, and not only the tree.
states_are_equal() {
    local id
    for id in $(members); do within 60 "$QUORUMFS" check "d$id"; done >checked
    grep -o 'applied [0-9]* of term .*' checked | sort -u >states
    [ -s states ]
    same "indexes with several states" "$(cut -d' ' -f2 states | uniq -d)" ''
}

stored_revisions() { # stored_revisions: the different ones of the databases, without their logs
    local id
    for id in $(members); do in_database rev "d$id"; done | sort -nu
}

@test "writes that are only in the old logs are all there, and the members are equal" {
    local id moment stored met=0
    for moment in 3 2 1; do
        rm -rf d?
        unpack_cluster "power-${QFS_RELEASE:-0.4.1}" "$moment"
        stored=$(stored_revisions)
        # A checkpoint may just have flushed the last swap.
        if (($(wc -l <<<"$stored") > 1 && $(tail -1 <<<"$stored") < $(<revision))); then met=1; fi
        members_start
        all_say 'level: 7'
        for id in $(members); do same "the tree on member $id" "$(swaps_listing "m$id")" "$(<listing)"; done
        wait_until 30 hashes_agree
        all_killed
        states_are_equal
        ((!met)) || in_hunt || break
    done
    ((met)) || fail "at no moment was the last swap only in the logs"
}
