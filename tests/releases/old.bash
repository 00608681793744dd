# shellcheck shell=bash
# For tests that open what an earlier release has stored. Each case makes a cluster of its own.

enter_own_cluster() { # enter_own_cluster SIZE
    export CLUSTER_SIZE=$1
    root_file
    cd "$QFS_ROOT" || return 1
    allow_coming_and_going
    allow_log 'is not served before the cluster is at level 7'
}

leave_own_cluster() {
    local mount rc=0
    cd / || return 1
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail -n 15 "$QFS_ROOT"/*.log
    log_check || rc=1
    for mount in "$QFS_ROOT"/*.pid; do force_unmount "${mount%.pid}"; done
    cleanup "$QFS_ROOT"
    return $rc
}

hashes_agree() { [ "$(timeout 30 cat m?/.quorum/hash | sort | uniq -c | awk '{ print $1 }')" = "$CLUSTER_SIZE" ]; }
all_say() { [ "$(timeout 30 cat m?/.quorum/status | grep -cx "$1")" = "$CLUSTER_SIZE" ]; }
logs() { wait_until 60 grep -Eq -- "$2" "m$1.log"; } # logs N REGEX
