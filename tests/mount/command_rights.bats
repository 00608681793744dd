#!/usr/bin/env bats
# The daemon decides the rights of a command's request. They must be those that the kernel gives.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

@test "random commands of three users do what their system calls do" {
    cp "$QUORUMFS" "$S/quorumfs"
    PYTHONPATH=$BATS_TEST_DIRNAME/../lib within 500 python3 -B "$BATS_TEST_DIRNAME/command_rights.py" \
        "$S/quorumfs" "$T" "$S" "$QFS_SEED" "$(rounds_of 400 2000)"
}
