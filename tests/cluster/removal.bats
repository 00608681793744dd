#!/usr/bin/env bats
# A reader is removed while its parent is in trouble, and then a secret changes: 100 times.
# The member has one network namespace, and the readers another.
# shellcheck disable=SC2016,SC2153,SC2154
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers

setup_file() {
    local name
    export QUORUMFS_FEEDS=1
    netns_file 2 && cluster_file 1 && allow_readers || return 1
    allow_log 'was removed from the cluster'
    LINE=$(reader_line --uses 101)
    export LINE
    for name in rparent rstolen; do
        touch "/run/netns/$(netns_name "$name")"
        mount --bind "/run/netns/$(netns_name 2)" "/run/netns/$(netns_name "$name")"
    done
    QUORUMFS_FAILPOINTS="replica.store=hold:$QFS_ROOT/busy" add rparent
}
teardown_file() { readers_end && netns_cluster_end; }
teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    rm -f "$QFS_ROOT/busy"
    plug 2
    log_check
}

add() { on "$1" in_its_network "$QUORUMFS" join "$QFS_ROOT/d$1" "$LINE" >/dev/null && readers_start "$1"; }

# rounds N BEGIN END: these commands begin and end the trouble.
rounds() {
    local round id below=0
    for round in $(seq "$1"); do
        add rstolen
        id=$(reader_id rstolen)
        [ "$(said_by rstolen depth)" != 2 ] || below=$((below + 1))
        write_on 1 secret "OLD-$id-PASSWORD"
        caught_up rstolen
        $2
        echo "remove $id" >"$M1/.quorum/readers"
        write_on 1 secret "NEW-$id-PASSWORD"
        $3
        wait_until 30 file_is rparent secret "NEW-$id-PASSWORD"
        on rstolen daemon_gone 3
        umount -l "$QFS_ROOT/mrstolen"
        grep -rq "OLD-$id-PASSWORD" "$QFS_ROOT/drstolen"
        same "files with the secret of round $round" "$(grep -rl "NEW-$id-PASSWORD" "$QFS_ROOT/drstolen")" ''
        rm -r "$QFS_ROOT/drstolen"
    done
    ((below * 2 > $1)) || fail "the parent has fed it only $below times"
}

hold_store() { touch "$QFS_ROOT/busy"; }
free_store() {
    wait_until 30 grep -rqa "NEW-$id-PASSWORD" "$QFS_ROOT/drparent"
    rm "$QFS_ROOT/busy"
}

@test "the parent is stopped" { rounds 34 'member_pause rparent' 'member_resume rparent'; }

@test "the parent is cut off" { rounds 33 'unplug 2' 'plug 2'; }

@test "the parent's store is busy" {
    needs_failpoints
    rounds 33 hold_store free_store
}
