#!/usr/bin/env bats
# Upgrades, restarts and reboots under real systemd. Copies of a case can run at the same time, each
# under lib/alone.sh. Run `tests/services/container.sh archive` once before, which needs the network.
load ../lib/harness
load ../lib/cluster
load container

setup() { container_setup; }
teardown() { container_teardown; }

judge() { # judge SCRIPT ARGUMENT...
    local old
    old=$("$QFS_LIB/release.sh")
    within 800 python3 -B "$BATS_TEST_DIRNAME/$1" "$QFS_ROOT/root" "$CGROUP" "$old" "${@:2}" 3>&-
}

# bats test_tags=slow
@test "the units never show an empty tree, and restart the daemon together with its users" {
    judge units_judge.py ${QFS_STEP:+"$QFS_STEP"}
}

# bats test_tags=slow
@test "one of three machines is upgraded and rebooted" { judge patch_day.py short; }

# bats test_tags=timed
@test "a whole patch day needs no attention" { judge patch_day.py whole; }
