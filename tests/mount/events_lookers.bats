#!/usr/bin/env bats
# Watchers beside the writer that look at a file at each event. events_lookers.py has the rules.
# They hold however slow the machine is, so the daemon keeps its usual grace times.
load ../lib/harness

setup_file() {
    needs_failpoints && root_file && export QUORUMFS_TEST_INJECT=$QFS_ROOT/inject && daemon_start
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

lookers() { # lookers PASSES
    within 120 python3 -B "$BATS_TEST_DIRNAME/events_lookers.py" "$T" "$QFS_SEED" "$1" 3>&-
}

@test "each rule finds its planted faults" {
    lookers planted
}

@test "whoever looks too early is told again, and no other session sees an unfinished file" {
    lookers "$(rounds_of 1 8)"
}
