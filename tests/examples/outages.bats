#!/usr/bin/env bats
# The scripts of examples/ run on member 1 while its daemon restarts, or the majority is lost.
# shellcheck disable=SC2016,SC2153,SC2154
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/linger
load ../lib/recipes
setup_file() { cluster_file 3 && allow_restarts; }
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    hand_over 3
    S=$QFS_ROOT/s$BATS_TEST_NUMBER LOCK=.quorum/locks/$T
    mkdir -p "$S" "$M1/$T"/{topic,todo,conf,web}
    export TTL=3600
}
teardown() {
    end_all
    leave_cluster_test
}

begin_watchers() {
    write_on 1 "$T/conf/f" old
    write_on 1 "$T/todo/1" job
    on 1 rev >"$S/state"
    write_on 1 "$T/topic/a" a
    start sub subscribe.sh "$M1" "$T/topic" "$S/state" cat
    start watch quorumfs watch --latest "$M1/$T/conf" -- cat "$M1/$T/conf/f"
    start service quorumfs announce --ttl "$TTL" "$M1/$T/web/a" 10.0.0.7:80 -- "${JOB[@]}" "$S/never"
    start list quorumfs watch --latest "$M1/$T/web" -- "$QFS_EXAMPLES/upstreams.sh" --once "$M1/$T" web "$S/list" cp "$S/list" "$S/loaded"
    start worker work-queue.sh "$M1/$T" "${JOB[@]}" "$S/finish"
    prints sub a
    prints worker begun
    wait_until 10 grep old "$S/watch.out"
    wait_until 10 grep 10.0.0.7 "$S/loaded"
}

check_watchers() {
    touch "$S/finish"
    write_on 2 "$T/topic/b" b
    write_on 2 "$T/conf/f" new
    write_on 2 "$T/web/b" 10.0.0.8:80
    write_on 2 "$T/todo/2" job
    prints sub 'a b'
    wait_until 10 grep new "$S/watch.out"
    becomes servers 2 grep -c server "$S/loaded"
    becomes "finished jobs" $'1\n2' ls "$M2/$T/done"
    prints worker 'begun begun'
}

begin_barriers() { # begin_barriers MOUNT of those that wait
    start closer barrier.sh "$M1/$LOCK" close "${JOB[@]}" "$S/open"
    start slow double-barrier.sh "$M1/$LOCK-double" 2 "${JOB[@]}" "$S/open"
    start quick double-barrier.sh "$1/$LOCK-double" 2 true
    start early double-barrier.sh "$M1/$LOCK-later" 2 true
    prints closer begun
    prints slow begun
    start waiter barrier.sh "$1/$LOCK" wait
    becomes waiters 1 fact "$1/$LOCK" waiters
    becomes "the early one" come cat "$1/$LOCK-later.1"
}

check_barriers() {
    local name
    run timeout 2 "$QFS_EXAMPLES/barrier.sh" "$M2/$LOCK" wait
    same "the status of a new wait" "$status" 124
    for name in waiter quick early; do absent "$S/$name.exit"; done
    touch "$S/open"
    start late double-barrier.sh "$M2/$LOCK-later" 2 true
    for name in closer waiter slow quick early late; do exits $name 0; done
}

# begin_jobs MOUNT of the rivals: a rival fails if it runs beside the first job, which holds a local lock.
begin_jobs() {
    start leader quorumfs lock "$M1/$LOCK-leader" --value a -- flock "$S/leader" "${JOB[@]}" "$S/resign"
    start limit quorumfs lock "$M1/$LOCK-limit" --limit 1 -- flock "$S/limit" "${JOB[@]}" "$S/resign"
    start cron cron-once.sh "$M1" "$T" 1000000000 flock "$S/cron" "${JOB[@]}" "$S/resign"
    for name in leader limit cron; do prints $name begun; done
    start leader2 quorumfs lock "$1/$LOCK-leader" --value b -- flock -n "$S/leader" echo ran
    start limit2 quorumfs lock "$1/$LOCK-limit" --limit 1 -- flock -n "$S/limit" echo ran
    start cron2 cron-once.sh "$1" "$T" 1 flock -n "$S/cron" echo ran
    becomes waiters 1 fact "$1/$LOCK-leader" waiters
    becomes waiters 1 fact "$1/.quorum/locks/cron-$T" waiters
    wait_until 10 fact "$1/$LOCK-limit.queue" holder
}

check_jobs() {
    touch "$S/resign"
    for name in {leader,limit,cron}{,2}; do exits "$name" 0; done
    for name in leader2 limit2 cron2; do prints $name ran; done
}

@test "the scripts go on over a restart and a crash of their daemon" {
    begin_watchers
    begin_barriers "$M1"
    begin_jobs "$M2"
    on 1 restart HUP
    on 1 restart KILL
    check_watchers
    check_barriers
    check_jobs
}

@test "no barrier opens at a restart that ends the mount" {
    begin_barriers "$M2"
    allow_log 'locks?\b'
    member_end 1
    members_start 1
    check_barriers
}

@test "the scripts go on after a loss of the majority, and watch --latest runs its command again" {
    on 1 restart HUP --timeout 10s # commands wait so long
    wait_all_serve
    begin_watchers
    begin_barriers "$M1"
    begin_jobs "$M1"
    start root quorumfs watch --latest "$M1" -- echo run
    wait_until 10 test -s "$S/root.out"
    on 2 away KILL
    on 3 away KILL
    for name in watch root; do wait_until 10 grep 'waiting for the cluster' "$S/$name.err"; done
    touch "$S/finish"
    start once upstreams.sh --once "$M1/$T" web "$S/once"
    wait_until 30 grep 'programs wait for a majority' "$M1.log"
    fails_with 'timed out' "$QFS_EXAMPLES/cron-once.sh" "$M1" other 1 true
    absent "$S/once.exit"
    : >"$S/watch.out"
    members_start 2 3
    wait_all_serve
    exits once 0
    grep 10.0.0.7 "$S/once"
    wait_until 10 grep old "$S/watch.out"
    check_watchers
    check_barriers
    check_jobs
}
