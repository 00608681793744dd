#!/usr/bin/env bats
# What the dashboard's first panels show for the metrics of a real cluster.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

reports() { within 20 grep -qx "quorumfs_$2" "$QFS_ROOT/m$1/.quorum/metrics"; }

scrape() { # scrape NAME MEMBER...
    local id
    mkdir "$QFS_ROOT/$1"
    for id in "${@:2}"; do within 20 cat "$QFS_ROOT/m$id/.quorum/metrics" >"$QFS_ROOT/$1/host$id"; done
}

panel() { # panel N SCRAPE SCRAPE
    python3 -B "$BATS_TEST_DIRNAME/panel.py" "$QFS_EXAMPLES/monitoring/dashboard.json" "$1" "$QFS_ROOT/$2" "$QFS_ROOT/$3"
}

@test "the dashboard begins with health, spare voters and latency, and shows a member that is down" {
    local id leader down
    command -v promtool >/dev/null || skip "promtool is not installed: it is in the package prometheus"
    for id in 1 2 3; do wait_until 30 reports "$id" 'healthy 1'; done
    for id in 1 2 3; do wait_until 30 reports "$id" 'may_fail 1'; done
    scrape first 1 2 3
    write_on 1 written 1
    scrape all 1 2 3
    same "all are up" "$(panel 1 first all)" 'Health: 1'
    same "all are up" "$(panel 2 first all)" 'Voters that may fail: 1'
    [[ $(panel 3 first all) =~ ^Latency.*:\ [0-9][0-9.e-]*$ ]] || fail "no latency: $(panel 3 first all)"

    leader=$(wait_leader)
    down=$(others "$leader" | tail -n 1)
    member_kill "$down"
    wait_until 30 reports "$leader" 'may_fail 0'
    wait_until 30 reports "$leader" 'healthy 0'
    # shellcheck disable=SC2046 # one word for each member
    scrape two $(others "$down")
    same "one is down" "$(panel 1 all two)" 'Health: 0'
    same "one is down" "$(panel 2 all two)" 'Voters that may fail: 0'

    scrape none
    same "all are down" "$(panel 1 two none)" 'Health: 0'
    same "all are down" "$(panel 2 two none)" 'Voters that may fail: -1'
    members_start "$down"
}
