#!/usr/bin/env bats
# Random programs of several processes on one member, beside a tmpfs: see tests/programs/run.py.
load ../lib/harness
setup_file() { may_stop_timed_commits && mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    umount "$S"
    leave_test
}

# bats test_tags=slow
@test "random programs that keep to their locks get the results of a tmpfs" {
    no_timed_commits
    mount -t tmpfs none "$S"
    within 300 python3 -B "$BATS_TEST_DIRNAME/../programs/run.py" "$QFS_SEED" \
        "$(rounds_of 20 300)" "$S" "$T"
}

# bats test_tags=slow
@test "so do random shell scripts, and watchers get the final contents" {
    mount -t tmpfs none "$S"
    within 300 python3 -B "$BATS_TEST_DIRNAME/../programs/scripts.py" "$QFS_SEED" \
        "$(rounds_of 20 400)" "$S" "$T"
}

@test "so do random programs with several descriptors, threads and mappings" {
    mount -t tmpfs none "$S"
    within 300 python3 -B "$BATS_TEST_DIRNAME/../programs/descriptors.py" "$QFS_SEED" \
        "$(rounds_of 15 300)" "$S" "$T"
}
