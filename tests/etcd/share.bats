#!/usr/bin/env bats
# No client holds up the others.
load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { api_file --timeout 60s; }
teardown_file() { unmount_file; }

@test "a put passes the heavy Txns of a client, and those of a client that has gone do not run" {
    within 120 "$DEBIAN_PYTHON" -B "$BATS_TEST_DIRNAME/share.py" "$ETCD" "$MNT" 3>&-
}
