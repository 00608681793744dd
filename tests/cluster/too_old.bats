#!/usr/bin/env bats
# A release before 0.11.0 is refused, with a line that says why. A failpoint makes this program greet like one.
# shellcheck disable=SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands

UNSERVED='releases before 0.11.0 cannot work with [0-9.]+: upgrade the older of the two machines'

setup() {
    needs_failpoints
    export CLUSTER_SIZE=1 QUORUMFS_TEST_FIRST_LEVEL=7
    root_file
    cd "$QFS_ROOT" || return 1
    allow_coming_and_going
    allow_log "$UNSERVED|relay: |before it has caught up"
}
teardown() {
    local mount rc=0
    [ -n "${QFS_ROOT:-}" ] || return 0
    cd / || return 1
    log_check || rc=1
    for mount in "$QFS_ROOT"/*.pid; do force_unmount "${mount%.pid}"; done
    cleanup "$QFS_ROOT"
    return $rc
}

as_old() { QUORUMFS_FAILPOINTS=replica.release.old=error "$@"; }
logs() { wait_until 60 grep -Eq -- "$2" "m$1.log"; } # logs N REGEX

is_refused() { # is_refused COMMAND...
    local said
    ! said=$("$@" 2>&1) || fail "did not fail: $*"
    [[ $said =~ $UNSERVED ]] || fail "$*: $said"
}

one_member() {
    cluster_init
    members_start
    wait_all_serve
    write_on 1 f v
    quorumfs member add --reader --leaf --uses 2 -o join.token --mount m1
}

@test "a member is named on both sides, and takes part after its upgrade" {
    CLUSTER_SIZE=3
    cluster_init
    members_start 1 2
    wait_until 60 write_on 1 f v
    QUORUMFS_TIMEOUT=1s as_old members_start 3
    logs 1 "member 3 at \"127.0.0.1:[0-9]+\": $UNSERVED"
    logs 3 "member 1 at .*$UNSERVED"
    wait_until 30 timeout 5 grep -Eq "member 3 is unreachable.*$UNSERVED" m1/.quorum/health # it is renewed once a second
    is_refused quorumfs status m1
    member_kill 3
    members_start 3
    everywhere f v
}

@test "an old machine cannot join, and an old reader is fed only after its upgrade" {
    one_member
    is_refused as_old quorumfs join d3 join.token
    quorumfs join d2 join.token
    QUORUMFS_TIMEOUT=1s as_old members_start 2
    logs 1 "from 127.0.0.1:[0-9]+ is refused: $UNSERVED"
    same "readers that are fed" "$(said_by 1 readers_fed)" 0
    member_kill 2
    members_start 2
    wait_until 30 file_is 2 f v
}

@test "a new machine, a reader and a command with a token refuse an old member" {
    one_member
    quorumfs token create web --read f -o token --mount m1
    quorumfs join d2 join.token
    member_end 1
    as_old members_start 1
    wait_all_serve
    is_refused quorumfs join d3 join.token
    QUORUMFS_TIMEOUT=1s is_refused quorumfs get f --token-file token
    QUORUMFS_TIMEOUT=1s members_start 2
    logs 2 "$UNSERVED"
}

# Releases before 0.10.0 send the byte P in front of TLS, if they have a token.
@test "the log says that a caller with another greeting may be too old" {
    one_member
    printf 'P\x16\x03\x01\x00\x00' >"/dev/tcp/127.0.0.1/${CLUSTER_LIST##*:}"
    logs 1 'a connection from 127.0.0.1:[0-9]+ is closed: it speaks another protocol.*too old a release'
}

@test "commands say that the daemon of a mount has to be restarted" {
    local command
    one_member
    mkdir control
    sed 's/^version: .*/version: 0.10.0/' m1/.quorum/status >control/status
    cp m1/.quorum/revision control/
    mount --bind control/status m1/.quorum/status
    fails_with 'runs an older release' quorumfs status m1
    umount m1/.quorum/status
    mount --bind control m1/.quorum # that release has no file `request`
    for command in 'put f w' 'rm f' 'log f' 'wait g' 'member list' 'lease list'; do
        # shellcheck disable=SC2086
        fails_with 'runs an older release' quorumfs $command --mount m1
    done
    umount m1/.quorum
    file_is 1 f v
}
