#!/usr/bin/env bats
# Copies of the example scripts of a release work with this program, and share their state with today's.
# QFS_RELEASE names the release, by default 0.8.0.
# shellcheck disable=SC2016,SC2153,SC2154
# bats file_tags=slow
load ../lib/harness
load ../lib/recipes
setup_file() {
    local program
    program=$("$QFS_LIB/release.sh" "${QFS_RELEASE:-2d7ecfd9}")
    export OLD_EXAMPLES=${program%/fs/quorumfs}/source/examples
    mount_file
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    end_all
    leave_test
}

old() { QFS_EXAMPLES=$OLD_EXAMPLES start "$@"; }
new() { start "$@"; }

@test "a subscriber goes on from the state of the other release" {
    local release n=0
    rev >"$S/state"
    for release in old new old; do
        n=$((n + 1))
        echo $n >$n
        $release sub subscribe.sh "$MNT" "${T#"$MNT/"}" "$S/state" cat
        becomes state "$(rev)" cat "$S/state"
        end sub
    done
    prints sub '1 2 3'
}

@test "barriers work between the releases" {
    local pair lock=$MNT/.quorum/locks/barrier
    for pair in old-new new-old; do
        ${pair%-*} $pair barrier.sh "$lock" close "${JOB[@]}" "$S/$pair"
        prints $pair begun
        ${pair#*-} waiter barrier.sh "$lock" wait
        becomes waiters 1 fact "$lock" waiters
        touch "$S/$pair"
        exits waiter 0
    done
    old first double-barrier.sh "$lock" 2 true
    new second double-barrier.sh "$lock" 2 true
    exits first 0
    exits second 0
}

@test "an old worker's job, an old list and an old record of cron stay valid" {
    mkdir todo web
    echo 10.0.0.7:80 | tee todo/1 web/{a,b}
    TTL=3600 old dead work-queue.sh . "${JOB[@]}" "$S/never"
    prints dead begun
    end dead
    rmdir "$MNT/.quorum/leases/$(ls workers)"
    same job "$(ONCE=1 within 10 "$QFS_EXAMPLES/work-queue.sh" . cat)" 10.0.0.7:80
    old list upstreams.sh . web "$S/list"
    wait_until 10 test -s "$S/list"
    "$QFS_EXAMPLES/upstreams.sh" --once . web "$S/new-list"
    cmp "$S/list" "$S/new-list"
    "$OLD_EXAMPLES/cron-once.sh" "$MNT" job 1000000000 true
    "$QFS_EXAMPLES/cron-once.sh" "$MNT" job 1000000000 false
}
