#!/usr/bin/env bats
# The memory of members and readers does not grow with the work that they have done.
#
# Some caches have limits, but take long to reach them. SQLite's and the log in memory are made small
# here. The table of store/db/recent.h becomes resident page by page, so MALLOC_PERTURB_ has it all
# touched at once. A machine with a busy mount still needs up to eight rounds to reach its size, so
# the second half of sixteen counts. QFS_SOAK_ROUNDS makes the test longer.
# shellcheck disable=SC2016,SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/readers

setup_file() {
    export QUORUMFS_TEST_CACHE_BYTES=${QUORUMFS_TEST_CACHE_BYTES-200000} QUORUMFS_TEST_MARKER_BYTES=100000
    export MALLOC_PERTURB_=1
    cluster_file 3 --retain revisions:1000 --election-timeout 10s && allow_readers || return 1
    ETCD=127.0.0.1:$(free_port)
    export ETCD
    echo on >"$M1/.quorum/config/etcd-keys"
    QUORUMFS_ETCD=http://$ETCD readers_add r1
}
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

@test "memory stays flat under files, locks, leases, keys and connections" {
    local name pids=()
    needs_failpoints
    ((QFS_TIME_SCALE == 1)) || skip "a sanitizer keeps freed memory"
    for name in 1 2 3 r1; do pids+=("$(on "$name" daemon_pid)"); done
    within 900 python3 -B "$BATS_TEST_DIRNAME/soak.py" "${QFS_SOAK_ROUNDS:-16}" "$M1" "$QFS_ROOT/mr1" "$ETCD" "${pids[@]}" >&3
}
