#!/usr/bin/env bats
# The log says what has stopped a daemon.
# shellcheck disable=SC2034,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { root_file; }
teardown_file() { unmount_file; }
setup() { rm -f "$MNT.log" "$MNT.log.seen"; }
teardown() { log_check; }

stop_by() { # stop_by SIGNAL AREA
    local sender=$BASHPID
    kill -"$1" "$(daemon_pid)"
    daemon_gone 0
    grep -F "$2: got SIG$1 from uid 0 pid $sender ($(<"/proc/$sender/comm"))" "$MNT.log"
}

@test "a mount logs the signal that stops it, and its sender" {
    local signal
    for signal in TERM INT; do
        daemon_start
        stop_by "$signal" mount
    done
    same 'lines about an unmount' "$(grep -c unmounted "$MNT.log")" 0
}

@test "it logs an unmount" {
    daemon_start
    daemon_stop
    grep 'mount: the tree was unmounted' "$MNT.log"
    same 'lines about a signal' "$(grep -c SIG "$MNT.log")" 0
}

@test "serve logs its signal too" {
    local signal
    ETCD=127.0.0.1:$(api_port)
    for signal in TERM HUP; do
        serve_start
        stop_by "$signal" serve
    done
}

@test "the harness fails on each report of a sanitizer, even an empty one" {
    log_check
    : >"$QFS_ROOT/sanitizer.1"
    fails_with 'a sanitizer has reported' log_check
    log_check
}
