#!/usr/bin/env bats
# The kernel keeps a directory's attributes for 10 ms, so the count of a put's requests depends on
# time, and busy.bats has it as a timed case. Here they do not expire, and the watcher reads no file.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
setup_file() { QFS_TEST_FAILPOINTS=fs.directory.long=error cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test && mkdir "$M1/$T"; }
teardown() { leave_cluster_test; }

@test "a put that stands alone takes at most 11 requests, beside those for its directories" {
    needs_failpoints
    within 120 python3 -B "$BATS_TEST_DIRNAME/busy.py" lone "$M1/$T" "$M2/$T" unread
}
