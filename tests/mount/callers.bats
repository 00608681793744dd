#!/usr/bin/env bats
# How often the daemon asks the kernel about a caller. All callers wait for its one loop, so the
# count must not grow with the files that other processes have open.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

callers() { within 120 python3 "$BATS_TEST_DIRNAME/callers.py" "$(daemon_pid)" "$S" "$@"; }

@test "a read asks about its caller a few times, beside 400 descriptors of its file" {
    callers readers
}

@test "a read asks about its caller a few times, beside 400 new files in its directory" {
    callers makers
}
