#!/usr/bin/env bats
# The rows of the table that share one cluster. table.bash says what a row is, and jobs.bash has
# the jobs that several rows do.
# shellcheck disable=SC2016 # a job's shell expands its text
# bats file_tags=slow

load table
load jobs

setup_file() { table_file; }
teardown_file() { table_file_end; }
setup() { enter_row; }
teardown() { leave_row; }

# ---- Copiers ------------------------------------------------------------------------------------

@test "pv" { row copies 'pv -q "$1" >"$2"'; }

# ---- Servers ------------------------------------------------------------------------------------

@test "busybox httpd" { row stats_first serves 'exec busybox httpd -f -h "$1" -p "127.0.0.1:$2"'; }

# ---- Clients of etcd ----------------------------------------------------------------------------

etcdctl_job() {
    ctl put /app/workers 4
    ETCD=$E2 ctl get --prefix /app/
    printf '%s\n' 'value("/app/workers") = "4"' '' 'put /app/workers 8' '' '' | ctl txn
    ETCD=$E3 ctl lock /app/lock -- echo locked
    status_of "a put with an unknown lease" ctl put --lease 1234 /app/lost 1
    ETCD=$E2 ctl del --prev-kv /app/workers
}

@test "etcdctl" { etcd_row etcdctl_job; }
