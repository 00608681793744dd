#!/usr/bin/env bats
# Random programs whose processes are spread over three members: see tests/programs/run.py.
load ../lib/harness
load ../lib/cluster
load ../lib/readers
setup_file() { may_stop_timed_commits && cluster_file 3 && allow_readers && readers_add r1; }
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() {
    umount "$QFS_ROOT/$T"
    leave_cluster_test
}

programs() { # programs COUNT [JUDGE [TREE]]
    local reference=$QFS_ROOT/$T
    [ -n "${2:-}" ] || no_timed_commits
    mkdir "$M1/$T" "$reference"
    mount -t tmpfs none "$reference"
    within 300 python3 -B "$BATS_TEST_DIRNAME/../programs/${2:-run}.py" \
        $((QFS_SEED + BATS_TEST_NUMBER * 1000)) "$1" "$reference" "$M1/$T" "$M2/$T" "$M3/$T" "${@:3}"
}

# bats test_tags=slow
@test "random programs that keep to their locks get the results of a tmpfs" {
    programs "$(rounds_of 8 150)"
}

# bats test_tags=slow
@test "so do random shell scripts, and watchers on members and readers get the final contents" {
    programs "$(rounds_of 8 200)" scripts "$QFS_ROOT/mr1/$T"
}

@test "so do random programs with several descriptors, threads and mappings" {
    programs "$(rounds_of 6 150)" descriptors "$QFS_ROOT/mr1/$T"
}

# bats test_tags=slow
@test "also when a member is slow to apply" {
    member_stop 2
    QUORUMFS_FAILPOINTS=store.apply=stall:5 members_start 2
    wait_all_serve
    programs 30
}

@test "holders of a lock file on three members lose no update of another file" {
    local job
    mkdir "$M1/$T" "$QFS_ROOT/$T"
    mount -t tmpfs none "$QFS_ROOT/$T"
    for job in 'exit lockf' 'late flock' 'early lockf'; do
        echo -n 0 >"$M1/$T/count"
        within 120 python3 -B "$BATS_TEST_DIRNAME/../programs/counters.py" "${job% *}" "${job#* }" 6 \
            "$M1/$T" "$M2/$T" "$M3/$T"
        holds "$M2/$T/count" 18
    done
}
