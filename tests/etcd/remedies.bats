#!/usr/bin/env bats
# The advice of quorumfs migrate works: each test causes a message, does what it says, and moves again.
# migrate.bats takes the advice of the messages that it meets.

# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/etcd
load ../lib/commands

setup_file() {
    root_file
    allow_log 'etcd: refused'
}
teardown_file() { nothing_left; }

# ctl talks to the cluster at $OURS, and theirs to the etcd at $THEIRS.
setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    DIR=$S/data ETCD=127.0.0.1:$(api_port) THEIRS=http://127.0.0.1:$(api_port)
    OURS=http://$ETCD
    mkdir "$S"
}

teardown() {
    etcd_end
    daemon_stop && log_check
}

ours_start() { quorumfs init "$DIR" --bump-revision 100000 "$@" && daemon_start --etcd "$OURS"; }
theirs() { ETCD=$THEIRS ctl "$@"; }

# theirs_start [OPTION of etcd...]: also restarts it.
theirs_start() {
    etcd_end
    etcd_launch "$THEIRS" --bcrypt-cost 4 --heartbeat-interval 20 --election-timeout 200 "$@"
    wait_until 20 theirs get ready
}

move_in() { quorumfs migrate "$THEIRS" "$OURS" --once "$@"; }
move_out() { quorumfs migrate "$OURS" "$THEIRS" --once --to-etcd; }
value_of_size() { head -c "$1" /dev/zero | tr '\0' v; }
both_have_the_same() { cmp <(ctl get --prefix '') <(theirs get --prefix ''); }

@test "a value that is too large for the cluster: max-value" {
    ours_start --max-value 64K
    theirs_start
    theirs put /a small
    value_of_size 200000 | theirs put /large
    fails_with 'raise the setting max-value' move_in
    quorumfs config set max-value 1M --mount "$MNT"
    move_in --replace
    both_have_the_same
}

@test "keys that do not fit into the cluster: quota" {
    allow_log quota
    ours_start --quota 1M
    theirs_start
    for key in /a /b /c /d; do value_of_size 600000 | theirs put $key; done
    fails_with 'raise the setting quota' move_in
    quorumfs config set quota 100M --mount "$MNT"
    fails_with 'has keys already' move_in
    move_in --replace
    both_have_the_same
}

@test "a value that is too large for the etcd: --max-request-bytes" {
    ours_start
    theirs_start --max-request-bytes 100000
    value_of_size 200000 | ctl put /large
    fails_with 'raise its --max-request-bytes' move_out
    theirs_start --max-request-bytes 1000000
    move_out
    both_have_the_same
}

@test "keys that do not fit into the etcd: --quota-backend-bytes, and alarm disarm" {
    ours_start
    theirs_start --quota-backend-bytes 100000
    value_of_size 200000 | ctl put /large
    fails_with 'raise its --quota-backend-bytes, and run etcdctl alarm disarm' move_out
    theirs_start --quota-backend-bytes 100000000
    fails_with 'run etcdctl alarm disarm' move_out
    theirs alarm disarm
    move_out
    both_have_the_same
}

@test "a lease with an id of the mounts: revoke it, and --replace" {
    local id=7ffff80000000001
    ours_start
    theirs_start
    has "$(ETCD=$THEIRS post lease/grant "{\"ID\":\"$((0x$id))\",\"TTL\":3000}")" header
    theirs put /a stays
    theirs put /leased v --lease $id
    fails_with "the lease $id has an id that quorumfs keeps for leases of its mounts: revoke it" move_in
    theirs lease revoke $id
    move_in --replace
    both_have_the_same
}

@test "a hash that etcd does not know: etcdctl user passwd" {
    PATH=$("$BATS_TEST_DIRNAME/newer.sh"):$PATH
    ours_start
    theirs_start
    (umask 077 && echo "ann:::$(openssl passwd -5 pw)" >"$MNT/.etcd-users")
    fails_with 'set it again with etcdctl user passwd' move_out
    ctl user passwd ann --interactive=false <<<pw
    move_out
    theirs user add root:top && theirs user grant-role root root && theirs auth enable
    [ -n "$(ETCD=$THEIRS token_of ann pw)" ]
}

@test "a file of users that does not count: fix it" {
    allow_log 'etcd: \.etcd-users'
    ours_start
    theirs_start
    echo 'ann:::*' >"$MNT/.etcd-users" && chmod 666 "$MNT/.etcd-users"
    fails_with 'is invalid, so fix it first' move_out
    chmod 600 "$MNT/.etcd-users"
    move_out
    same users "$(theirs user list)" ann
}

@test "logins that only the cluster had: user delete, and auth disable" {
    local said
    ours_start
    theirs_start
    ctl user add root:top && ctl user grant-role root root && ctl user add own:pw && ctl auth enable
    said=$(move_in --to-user root:top 2>&1)
    has "$said" 'delete that user if it is not needed'
    has "$said" 'etcdctl auth disable, or removing the file .etcd-auth'
    ctl --user root:top user delete own
    fails_with 'authentication failed' ctl --user own:pw get /k
    fails_with 'user name is empty' ctl get /k
    ctl --user root:top auth disable
    ctl get /k
}
