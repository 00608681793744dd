#!/usr/bin/env bats
# What status and the errors say when leases run short. The second case goes on from the first.
# bats file_tags=slow
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    api_cluster_file 1
    cp "$QUORUMFS" "$BATS_TEST_DIRNAME/grant_many.py" "$QFS_ROOT/bin/"
    mkdir -m 777 "$M1/open"
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

USED_UP='the leases are used up'

# shellcheck disable=SC2086 # $AS has words
run_as() { within 300 ${AS:-} "$@" 3>&-; }
q() { run_as "$QFS_ROOT/bin/quorumfs" "$@"; }
grant() { run_as "$DEBIAN_PYTHON" -I "$QFS_ROOT/bin/grant_many.py" "$ETCD" "$1"; }
health() { cat "$M1/.quorum/health"; }

is_refused_on_the_mount_and_by_the_api() {
    fails_with "$USED_UP" q put "$M1/open/f" v --ttl 1m
    fails_with "$USED_UP" q announce "$M1/open/f" v -- true
    fails_with 'No space left' run_as mkdir "$M1/.quorum/leases/more"
    has "$(run_as cat "$M1/.quorum/why")" "$USED_UP"
    fails_with "$USED_UP" ctl lease grant 60
    has "$(post lock/lock '{"name":"YQ=="}')" "$USED_UP"
    absent "$M1/open/f"
}

@test "when a user's share is used up, status names the user, and each error the leases" {
    as_user 1234 grant 89000
    same health "$(health)" ok
    as_user 1234 grant 11000
    as_user 1234 is_refused_on_the_mount_and_by_the_api
    same health "$(health)" 'the leases of uid 1234 are nearly used up: 100000 of its share of 100000'
    as_user 1235 ctl lease grant 3600
}

@test "so it is when all are used up, also with a token" {
    local token=$QFS_ROOT/token
    grant $((200000 - $(said_by 1 leases)))
    is_refused_on_the_mount_and_by_the_api
    fails_with '! the leases are nearly used up: 200000 of 200000' q status "$M1"
    q token create app --publish open --announce open -o "$token" --mount "$M1"
    fails_with "$USED_UP" q put open/f v --ttl 1m --token-file "$token"
    fails_with "$USED_UP" q announce open/f v --token-file "$token" -- true
    q put open/f v --token-file "$token"
}
