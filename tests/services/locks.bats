#!/usr/bin/env bats
# Locks over restarts and crashes of the shipped unit, under real systemd: locks_judge.py.
# Run `tests/services/container.sh archive` once before, which needs the network.
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load container

setup() { container_setup; }
teardown() { container_teardown; }

@test "no lock has two holders, and no leader changes, while systemd restarts the daemons" {
    within 300 python3 -B "$BATS_TEST_DIRNAME/locks_judge.py" "$QFS_ROOT/root" "$CGROUP" 3>&-
}
