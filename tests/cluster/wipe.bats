#!/usr/bin/env bats
# What is compacted is gone from copies, and what is wiped is gone from every data directory.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers

setup_file() {
    cluster_file 3 && allow_readers && readers_add r1 || return 1
    echo on >"$M1/.quorum/config/etcd-keys"
}
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

has_secret() { grep -rlD skip "SECRET-$T" "$@"; }
lacks_secret() { ! has_secret "$@"; }

# The secret stands in a small file and in a large one, between rows that stay.
write_secrets() {
    mkdir -p "$M1/app"
    write_on 1 "$T.before" stays
    write_on 1 app/password "$(yes "SECRET-$T" | head -80000)"
    write_on 2 app/password "SECRET-$T"
    write_on 3 "$T.after" stays
    caught_up r1
}

# Types the manual's recipe on member 1.
follow_recipe() {
    local recipe
    recipe=$(sed -n '/^## A secret was written by mistake/,/^```$/s/^host1# //p' "$BATS_TEST_DIRNAME/../../fs/manual/history.md" |
        sed "s,/mnt/q,$M1,; s,^quorumfs,$QUORUMFS,")
    [[ $recipe == *wipe* ]]
    within 60 bash -ec "$recipe" 3>&-
}

# bats test_tags=slow
@test "a backup and a new reader get nothing that is compacted, and are as small as the tree" {
    write_secrets
    rm "$M1/app/password"
    write_on 1 "$T.later" stays
    cat "$M1/.quorum/revision" >"$M1/.quorum/compact"
    within 60 "$QUORUMFS" backup "$M1" "$QFS_ROOT/backup.db" 3>&-
    reader_join rnew "$(reader_line)"
    has_secret "$QFS_ROOT/d1"
    lacks_secret "$QFS_ROOT/backup.db" "$QFS_ROOT/drnew"
    (($(stat -c %s "$QFS_ROOT/backup.db") < 400000))
    "$QUORUMFS" member remove rnew --mount "$M1"
}

@test "after the manual's recipe no data directory has the secret, also of a reader that was away" {
    local name
    readers_add raway
    write_secrets
    caught_up raway
    readers_end raway
    for name in 1 2 3 r1 raway; do has_secret "$QFS_ROOT/d$name"; done
    follow_recipe
    lacks_secret "$QFS_ROOT"/d[123]
    readers_start raway
    for name in r1 raway; do
        caught_up "$name"
        becomes "health of $name" ok cat "$QFS_ROOT/m$name/.quorum/health"
        lacks_secret "$QFS_ROOT/d$name"
    done
    write_on r1 "$T.later" works
    everywhere "$T.later" works
    everywhere "$T.before" stays
    same "the hash" "$(cat "$QFS_ROOT/mr1/.quorum/hash")" "$(cat "$M2/.quorum/hash")"
}

# bats test_tags=slow
@test "a member that is killed in a wipe finishes it after its start, and all start again" {
    local id
    write_secrets
    rm "$M1/app/password"
    echo wipe >"$M1/.quorum/compact"
    wait_until 30 says 1 'still being wiped'
    all_killed
    members_start
    wait_until 60 lacks_secret "$QFS_ROOT"/d[123]
    within 60 "$QUORUMFS" status "$M1" --wait 3>&-
    all_killed
    for id in 1 2 3; do "$QUORUMFS" check "$QFS_ROOT/d$id"; done
    members_start
    everywhere "$T.after" stays
}
