#!/usr/bin/env bats
# The manual's units under real systemd, with Debian's own unit of nginx: boot_judge.py.
# Run `tests/services/container.sh archive` once before, which needs the network.
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load container

setup() { container_setup; }
teardown() { container_teardown; }

@test "nginx serves its site after a cold boot, a reload in an outage, and a restore" {
    within 300 python3 -B "$BATS_TEST_DIRNAME/boot_judge.py" "$QFS_ROOT/root" "$CGROUP" 3>&-
}

@test "nginx whose /etc/nginx is in the tree reloads, waits at boot, and moves out again" {
    within 300 python3 -B "$BATS_TEST_DIRNAME/directory_judge.py" "$QFS_ROOT/root" "$CGROUP" 3>&-
}
