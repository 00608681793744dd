#!/usr/bin/env bats
# Members with reads = cached, and a reader, with the real timeouts of the kernel.
load ../lib/harness
load ../lib/cluster
load ../lib/readers
setup_file() {
    export QUORUMFS_READS=cached
    cluster_file 3 && allow_readers && readers_add r1
}
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() {
    [ -z "${CGROUP-}" ] || wait_until 10 rmdir "$CGROUP"
    leave_cluster_test
}

python() { PYTHONPATH=$BATS_TEST_DIRNAME within 200 python3 -B "$@"; }

all_are_fresh() { # all_are_fresh OPTION...
    local way old
    for way in "$M1 $M2 $T.a" "$M2 $M3 $T.b" "$M3 $M1 $T.c" "$M1 $QFS_ROOT/mr1 $T.d --reader"; do
        # shellcheck disable=SC2086 # the words are arguments
        old=$(python -m warm $way "$@")
        same "old answers of $way" "$old" ""
    done
}

# Makes a cgroup that may run for 1 ms in each 100.
throttle() {
    local top=/sys/fs/cgroup name=quorumfs-test.$$
    if [ -w $top/cpu/cpu.cfs_quota_us ]; then
        CGROUP=$top/cpu/$name
        mkdir "$CGROUP" && echo 1000 >"$CGROUP/cpu.cfs_quota_us"
    elif [ -w $top ] && grep -qsw cpu $top/cgroup.subtree_control; then
        CGROUP=$top/$name
        mkdir "$CGROUP" && echo 1000 100000 >"$CGROUP/cpu.max"
    else
        skip "this machine has no cgroups that limit the processor"
    fi
}

# bats test_tags=timed
@test "a warm kernel gives no old answer" { all_are_fresh --rounds 5; }

# bats test_tags=timed
@test "nor does it beside callers that a cgroup throttles" {
    throttle
    all_are_fresh --cgroup "$CGROUP" --warm-ups 50 --asks 500
}

# bats test_tags=slow
@test "all other kinds of reads are fresh too, and of two renames only one succeeds" {
    python -m reads "$M1" "$M2" "$T" 20
    python -m reads "$M2" "$M1" "$T.2" 20
    mkdir "$M1/$T.3"
    python -m whole "$M1/$T.3" "$M2/$T.3" 400
    python -m renames 300 "$M2/$T.3" "$M2/$T.3" "$M3/$T.3"
}

# bats test_tags=slow
@test "a stopped member answers nothing once a write has returned" {
    local lead idle asker
    lead=$(leader)
    idle=$(others "$lead" | head -1)
    write_on "$lead" "$T" old
    python -c "
from warm import *
warm_up(Path('$QFS_ROOT/m$idle'), Path('$QFS_ROOT/m$idle/$T'))
os.kill($(on "$idle" daemon_pid), 19)
Path('$QFS_ROOT/m$lead/$T').write_text('longer')
Path('$QFS_ROOT/written').touch()
assert os.stat('$QFS_ROOT/m$idle/$T').st_size == 6" 3>&- &
    asker=$!
    wait_until 30 test -e "$QFS_ROOT/written"
    member_resume "$idle"
    wait $asker
}
