#!/usr/bin/env bats
# The rows of Patroni. They restart members, and so have a cluster of their own. See table.bash.
# shellcheck disable=SC2034 # patroni.bash reads TERM_BEFORE

load table
load patroni

setup_file() { table_file; }
teardown_file() { table_file_end; }
setup() { enter_row; }
teardown() {
    rm -rf "$M1/service" "$M1"/.etcd-*
    leave_row
}

# It begins as the owner of its prefix, and gets the role while it runs, as after an upgrade.
one_node() {
    on_peer || install -d -o postgres -m 700 "$M1/service"
    node_start 1 primary
    patronictl_edit ttl=600 retry_timeout=250 loop_wait=1 # for a busy machine
    TERM_BEFORE=$(term_of_primary)
    give_role
    edit_in_each_way
    on_peer || chown -R root: "$M1/service"
    restart_members 1
    secrets_stay_secret
}

# bats test_tags=slow
@test "Patroni, with patroni.sh" { etcd_row one_node; }

find_primary() { ask_node 2 /primary '2' || ask_node 3 /primary '3'; }

three_nodes() {
    local next
    give_role
    node_start 1 primary
    node_start 2 replica
    node_start 3 replica
    TERM_BEFORE=$(term_of_primary)
    edit_in_each_way
    restart_members 1 2 3
    secrets_stay_secret

    sql 1 'create table t as select 1 as n'
    for next in 2 3; do becomes "the rows on node $next" 1 sql $next 'select n from t'; done
    kill -KILL "${NODES[1]}" # so the others have to wait until its lease ends
    "${AS_POSTGRES[@]}" kill -QUIT "$(head -1 "$W/pg/data1/postmaster.pid")"
    wait_until 60 find_primary
    next=$(find_primary)
    same "the leader" "$(ctl get /service/demo/leader --print-value-only)" "node$next"
    wait_until 30 sql "$next" 'insert into t values (2)'
    becomes "the rows on the replica" 3 sql $((5 - next)) 'select sum(n) from t'
    echo "after a crash of the primary: another one has timeline $(ask_node "$next" /primary .timeline)"
}

# bats test_tags=timed
@test "Patroni: three nodes, and a fail-over" { etcd_row three_nodes; }
