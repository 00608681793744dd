# shellcheck shell=bash disable=SC2034 # the libraries use these variables
# Three machines with the settings of the shipped unit, on which jobs meet events.
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/linger
load ../fault/cluster/sick
load jobs
load server

use_settings_of_unit() {
    local unit=$BATS_TEST_DIRNAME/../../examples/systemd/quorumfs@.service
    unset QUORUMFS_TIMEOUT
    QUORUMFS_LINGER=$(grep -oP '^ExecStart=.*linger=\K\w+' "$unit")
}

flushes_take() { for n in 1 2 3; do disk_is "$n" "$1"; done; } # flushes_take MILLISECONDS

setup_file() {
    PATIENT=()
    netns_file 4
    use_cubic
    sick_root
    use_settings_of_unit
    build_server
    slow_disks
    sick_cluster
    touch "$QFS_ROOT/table"
}

teardown_file() {
    print_table >&3
    for n in 1 2 3; do ! member_runs "$n" || kill "$(on "$n" keeper)"; done
    BATS_TEST_COMPLETED=1 sick_end
    netns_file_end
}

setup() {
    use_settings_of_unit
    enter_cluster_test
    flushes_take 10
}

teardown() {
    jobs_kill 1 2 3
    tunnel
    for n in 1 2 3; do plug "$n" && throttle "$n" && move_back "$n"; done
    leave_cluster_test
}

# ---- Parts of events ----

a_follower() { others "$(wait_leader)" | head -1; }

# change_quiet_file N: on another machine than that one.
change_quiet_file() { wait_until 30 write_on $(($1 % 3 + 1)) "$T/quiet" "$EPOCHREALTIME"; }

# hold_slow_jobs N: they have written, and keep their files open until OUT/slow goes.
hold_slow_jobs() {
    rm -f "$OUT"/*.open
    touch "$OUT/slow"
    wait_until 30 test -e "$OUT/slow.$1.open"
    [[ ${JOBS[*]} != *abandon* ]] || wait_until 30 test -e "$OUT/abandon.$1.open"
}

power_off() { # power_off N
    local processes
    processes=("$(on "$1" keeper)" "$(on "$1" daemon_pid)")
    unplug "$1"
    jobs_kill "$1"
    kill -STOP "${processes[@]}"
    kill -9 "${processes[@]}"
}
