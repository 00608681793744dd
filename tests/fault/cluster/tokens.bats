#!/usr/bin/env bats
# Machines with an access token go to another member if member 3 hangs.
# bats file_tags=slow
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load sick

setup() { sick_root && TOKEN=$QFS_ROOT/token && JOBS=(); }
teardown() {
    kill "${JOBS[@]}" 2>/dev/null || true
    sick_end
}

make_token() {
    mkdir "$M1/conf" && write_on 1 conf/f old &&
        "$QUORUMFS" token create ci --publish conf -o "$TOKEN" --mount "$M1"
}

peer_of() { ss -Htnp | grep "pid=$1,"; }

# start_at_3 COMMAND ARGUMENT...: starts it again until it has picked member 3.
start_at_3() {
    local address
    address=$(<"$M1/.quorum/members/3/address")
    for _ in {1..60}; do
        "$QUORUMFS" "$@" --token-file "$TOKEN" >"$QFS_ROOT/$1" 2>&1 3>&- &
        wait_until 30 peer_of $!
        ! peer_of $! | grep -F ":${address##*:} " || { JOBS+=($!) && return; }
        kill $! && { wait $! || true; }
    done
    return 1
}

@test "a follower and a watch leave a member whose file system is frozen" {
    slow_disks
    sick_cluster
    make_token
    start_at_3 follow conf "$QFS_ROOT/live"
    start_at_3 watch conf
    is_watched() { write_on 1 conf/f ready && grep 'put conf/f' "$QFS_ROOT/watch"; }
    QFS_NAP=0.2 wait_until 30 is_watched
    wait_until 30 grep ready "$QFS_ROOT/live/f"
    wait_until 30 grep live "$QFS_ROOT/d3/followers" # the member has nothing more to save
    fsfreeze -f "$QFS_ROOT/disk3"
    write_on 1 conf/g new
    QFS_NAP=0.2 wait_until 30 grep new "$QFS_ROOT/live/g"
    QFS_NAP=0.2 wait_until 30 grep conf/g "$QFS_ROOT/watch"
}

@test "a command does not wait for a member that hangs" {
    sick_cluster
    make_token
    member_pause 3
    write_on 1 conf/f new
    for _ in {1..20}; do same value "$(timeout 6 "$QUORUMFS" get conf/f --token-file "$TOKEN")" new; done
}
