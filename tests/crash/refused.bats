#!/usr/bin/env bats
# A large command that is refused leaves a database that outlives kill -9.
# bats file_tags=slow
# shellcheck disable=SC2119 # members_start starts all
load ../lib/harness
load ../lib/cluster
load refused

setup() {
    export CLUSTER_SIZE=1
    root_file
    cd "$QFS_ROOT" || return 1
    allow_log quota
    cluster_init
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || members_report
    rm -f "$QFS_ROOT/held"
    cluster_file_end
}

starts_with_all_files() {
    members_start
    nothing_is_lost state
    member_stop 1
    within 60 "$QUORUMFS" check d1
}

@test "a crash in the checkpoint after a refused publish damages nothing" {
    members_start
    killed_in_checkpoint_after_refusal
    starts_with_all_files
}

@test "a crash during a backup loses no write that followed a refused publish" {
    backups_can_be_held
    members_start
    killed_in_backup_after_refusal
    starts_with_all_files
}
