#!/usr/bin/env bats
# Programs that use sendfile(2) get one whole version, beside writers on their machine and another.
load ../lib/harness
load ../lib/cluster
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

@test "busybox, Python and nginx copy and serve no content that nobody wrote" {
    needs_whole_sendfile
    mkdir "$M1/$T"
    within 3400 python3 "$BATS_TEST_DIRNAME/sendfile.py" "$(rounds_of 120 40000)" \
        "$QFS_ROOT" "$M1/$T" "$M2/$T" >&3
}
