#!/usr/bin/env bats
# What puts cost in requests, and what the watchers of busy files hear: busy.py.
# QFS_BUSY_FILES and QFS_BUSY_SECONDS give the size of the storm.
load ../lib/harness
load ../lib/cluster
load ../lib/api
setup_file() { api_cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test && mkdir "$M1/$T"; }
teardown() { leave_cluster_test; }

busy() { within $((${QFS_BUSY_SECONDS:-0} + 120)) python3 -B "$BATS_TEST_DIRNAME/busy.py" "$1" "$M1/$T" "$M2/$T" "${@:2}"; }

# bats test_tags=timed
@test "a put that stands alone takes at most 11 requests" {
    busy lone
}

# bats test_tags=slow
@test "a file that is closed again and again gets its second IN_MODIFY when it is quiet" {
    busy hot
}

# bats test_tags=timed
@test "files that never rest are told once a second, and their last content is told" {
    busy storm "${QFS_BUSY_FILES:-32}" "${QFS_BUSY_SECONDS:-10}" >&3
}

# bats test_tags=timed
@test "a storm of transactions is told at a pace" {
    busy transactions "$E1"
}
