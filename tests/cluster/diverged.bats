#!/usr/bin/env bats
# Members 1 and 3 go on from an old copy, so member 2 has the only copy of an acknowledged write.
# shellcheck disable=SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands

setup() {
    cluster_file 3
    allow_log 'differs|different states|damaged|watchers were not told|replace|voters tolerate'
    D2=$QFS_ROOT/d2
}

teardown() {
    [ -z "${started[*]}" ] || kill "${started[@]}"
    [ -n "${BATS_TEST_COMPLETED:-}" ] || members_report
    cluster_file_end
}

# The term of an election is left to chance, so handovers bring both histories to the same one.
lead_in_term() { # lead_in_term TERM OTHER_MEMBER
    local leader
    while leader=$(wait_leader 1 "$2") && (($(said_by "$leader" term) < $1)); do
        hand_over $((1 + $2 - leader))
    done
}

log_reaches() { write_on 1 other "$RANDOM" && (($(said_by 1 applied) >= $1)); }

fork_history() {
    local term index
    term=$(($(said_by 1 term) + 4))
    all_killed
    cp -a --sparse=always "$QFS_ROOT/d1" "$QFS_ROOT/copy"
    members_start 1 2
    lead_in_term $term 2
    wait_until 60 log_reaches $(($(said_by 1 applied) + 20))
    write_on 2 only acknowledged
    REVISION=$(said_by 2 revision)
    index=$(said_by 2 applied)
    member_kill 2
    member_kill 1
    rm -r "$QFS_ROOT/d1"
    mv "$QFS_ROOT/copy" "$QFS_ROOT/d1"
    QUORUMFS_TEST_MARKER_BYTES=${MARKER_BYTES:-} members_start 1 3
    lead_in_term $term 3
    write_on 1 lasting yes
    wait_until 60 log_reaches $((index + ${1:-5}))
    lead_in_term $((term + 1)) 3 # a new leader compares only the last entry of member 2
    member_stop 1
    members_start 1 # member 2 has not seen the number of this start
}

is_reported() { grep 'member 2: .*"diverged-1".*quorumfs restore' "$M1/.quorum/health"; }

# Member 2 may have applied entries of the other history on top, before it noticed.
write_is_restored() {
    local content
    quorumfs check "$D2/diverged-1/"
    quorumfs restore "$D2/diverged-1" "$QFS_ROOT/dsaved"
    members_start saved
    content=$(cat "$QFS_ROOT/msaved/.quorum/at/$REVISION/only") || true
    member_stop saved
    same "the lost write" "$content" acknowledged
}

@test "another history of the same term is set aside, and reported until it is removed" {
    fork_history
    members_start 2
    wait_until 30 is_reported
    write_on 2 later yes
    [ ! -e "$M2/only" ]
    write_is_restored
    member_stop 2
    members_start 2
    grep diverged-1 "$M2/.quorum/health"
    rm -r "$D2/diverged-1"
    quorumfs status "$M1" --wait
}

@test "another history that is too far behind for the log is set aside, also across crashes" {
    needs_failpoints
    local point
    MARKER_BYTES=2000 fork_history 100
    for point in store.aside.linked replica.install.commit; do
        QUORUMFS_FAILPOINTS=$point=crash on 2 daemon_launch
        on 2 daemon_gone 137
        force_unmount "$M2"
    done
    grep 'too far behind' "$M2.log"
    members_start 2
    wait_until 30 is_reported
    write_on 2 later yes
    write_is_restored
}

@test "watchers are told when a history is set aside" {
    needs_failpoints
    MARKER_BYTES=2000 fork_history 100
    touch "$QFS_ROOT/hold"
    QUORUMFS_FAILPOINTS="replica.install.verify=hold:$QFS_ROOT/hold" QUORUMFS_TIMEOUT=2s \
        QUORUMFS_READS=local members_start 2
    watch "$QFS_ROOT/events" -m "$M2"
    exec 8<"$M2/.quorum/watch/.events"
    rm "$QFS_ROOT/hold"
    wait_until 30 grep ' lasting$' "$QFS_ROOT/events" # its revision is below that of the lost write
    wait_until 30 grep 'ATTRIB,ISDIR' "$QFS_ROOT/events"
    fails_with 'Input/output error' within 30 cat <&8
    exec 8<&-
}

@test "another history is set aside when its member replaces itself" {
    fork_history
    truncate -s 5 "$D2/raft/starts"
    members_start 2
    wait_until 60 test ! -e "$D2/replaced"
    grep diverged-1 "$M2/.quorum/health"
    write_is_restored
}

@test "another history is set aside although the cluster has compacted its revisions" {
    needs_failpoints
    MARKER_BYTES=2000 fork_history 100
    said_by 1 revision >"$M1/.quorum/compact"
    members_start 2
    write_on 2 later yes
    grep 'too far behind' "$M2.log"
    write_is_restored
}

@test "a database that is only behind a compaction is not set aside" {
    needs_failpoints
    local index
    write_on 2 lasting yes
    write_on 2 other first
    index=$(said_by 2 applied)
    all_killed
    QUORUMFS_TEST_MARKER_BYTES=2000 members_start 1 3
    wait_until 60 log_reaches $((index + 120))
    said_by 1 revision >"$M1/.quorum/compact"
    members_start 2
    write_on 2 later yes
    grep 'too far behind' "$M2.log"
    [ ! -e "$D2/diverged-1" ]
}

# bats test_tags=slow
@test "a member that may read nothing of its database says so in its own health" {
    needs_failpoints
    fork_history
    touch "$QFS_ROOT/hold"
    QUORUMFS_FAILPOINTS="replica.install.verify=hold:$QFS_ROOT/hold" QUORUMFS_TIMEOUT=5s members_start 2
    wait_until 60 grep 'this database has to be replaced' "$M2.log"
    grep 'the database is damaged' "$M2/.quorum/health"
    same member "$(said_by 2 member)" 2
    fails_with 'Input/output error' ls "$M2/.quorum/local"
    rm "$QFS_ROOT/hold"
    wait_until 60 is_reported
}
