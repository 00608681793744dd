#!/usr/bin/env bats
# A cluster of `quorumfs serve` is run by an ordinary user, without any mount.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    root_file
    allow_coming_and_going
    allow_log '(relay|peer): |2 voters tolerate'
    export AS="setpriv --reuid=1234 --regid=1234 --clear-groups"
    export TOP=$QFS_ROOT/a-directory-with-a-name-that-is-so-long-that-no-address-of-a-socket-has-room-for-it
    install -d -o 1234 "$TOP"
    cp "$QUORUMFS" "$QFS_ROOT/bin/quorumfs"
    quorumfs init "$TOP/d1" --listen "127.0.0.1:$(api_port)" --closed yes --election-timeout 10s
    at 1 serve_start
}

teardown_file() {
    local id
    for id in 1 2 3; do
        [ ! -e "$QFS_ROOT/m$id.pid" ] || ! at $id daemon_alive || at $id serve_stop
    done
    log_check && nothing_left
}

# shellcheck disable=SC2086 # $AS has words
quorumfs() { within 60 $AS "$QFS_ROOT/bin/quorumfs" "$@" 3>&-; }
at() { DIR=$TOP/d$1 MNT=$QFS_ROOT/m$1 ETCD=127.0.0.1:$(api_port) "${@:2}"; }
ask() { quorumfs "$@" --mount "$TOP/d1"; }
join() { quorumfs join "$TOP/d$1" "$2" --listen "127.0.0.1:$(api_port)"; }

@test "settings are shown and changed, and a refusal says why" {
    ask config quota 64MB
    same quota "$(ask config quota)" 64M
    has "$(ask config)" $'\nquota = 64M\n'
    fails_with 'quota = "much" is refused' ask config quota much
    fails_with 'there is no setting "quotas"' ask config quotas
    fails_with 'change it in quorumfs.conf' ask config timeout 1s
    fails_with 'there is no way back' ask config level 1
    same health "$(ask control health)" ok
    fails_with 'this file needs a mount' ask control locks
    fails_with 'Permission denied' ask control health bad
    fails_with 'No such file' ask control members/9/role
    fails_with 'is not on a quorumfs mount' quorumfs lock job --mount "$TOP/d1" -- true
    AS=${AS//1234/1235} fails_with 'Permission denied' ask config
}

@test "a backup is made, and restored" {
    ask config max-value 77K
    quorumfs backup "$TOP/d1" "$TOP/copy.db"
    quorumfs restore "$TOP/copy.db" "$TOP/d4"
    fails_with 'no quorumfs serve runs' quorumfs config --mount "$TOP/d4"
    has "$(quorumfs status "$TOP/d4" --wait --timeout 1s || true)" "$TOP/d4: no quorumfs serve runs"
    at 4 serve_start
    has "$(quorumfs config max-value --mount "$TOP/d4")" 77K
    quorumfs stop "$TOP/d4"
    at 4 daemon_gone 0
    absent "$TOP/d4/control"
}

@test "machines are invited and listed, and a dead one is removed" {
    join 2 "$(quorumfs member add --mount "$TOP/d1")"
    at 2 serve_start
    becomes "the role of member 2" voter ask control members/2/role
    wait_until 30 ask control members/2/role standby
    join 3 "$(quorumfs member add --mount "$TOP/d1" --reader)"
    at 3 serve_start
    has "$(quorumfs status "$TOP/d1" --wait --timeout 30s --reader 3)" 'reader      ok'
    fails_with 'this machine is a reader' quorumfs member add --mount "$TOP/d3"
    kill -9 "$(at 2 daemon_pid)"
    at 2 daemon_gone 137
    has "$(quorumfs status "$TOP/d2" || true)" 'no quorumfs serve runs'
    has "$(ask member remove 2)" 'removed member 2'
    same members "$(ask control members)" 1
}

@test "config and control do the same on a mount" {
    AS='' DIR=$QFS_ROOT/data daemon_start
    AS='' quorumfs config quota 8M --mount "$MNT"
    holds "$MNT/.quorum/config/quota" '8M\n'
    allow_log 'a write was refused'
    AS='' fails_with 'quota = "much" is refused' quorumfs config quota much --mount "$MNT"
    same leader "$(AS='' quorumfs control leader --mount "$MNT")" 1
    daemon_stop
}
