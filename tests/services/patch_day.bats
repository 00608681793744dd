#!/usr/bin/env bats
# Upgrades, restarts and reboots under real systemd. Copies of a case can run at the same time, each
# under lib/alone.sh. Run `tests/services/container.sh archive` once before, which needs the network.
load ../lib/harness
load ../lib/cluster
load container

setup() { container_setup; }
teardown() { container_teardown; }

judge() { # judge OLD-RELEASE SCRIPT ARGUMENT...
    local old
    old=$("$QFS_LIB/release.sh" "$1")
    within 800 python3 -B "$BATS_TEST_DIRNAME/$2" "$QFS_ROOT/root" "$CGROUP" "$old" "${@:3}" 3>&-
}

# bats test_tags=slow
@test "the units never show an empty tree, and restart the daemon together with its users" {
    judge 2d7ecfd9 units_judge.py ${QFS_STEP:+"$QFS_STEP"}
}

# bats test_tags=slow
@test "one of three machines is upgraded and rebooted" { judge 23266ff0 patch_day.py short; }

# bats test_tags=timed
@test "a whole patch day needs no attention" { judge 23266ff0 patch_day.py whole; }
