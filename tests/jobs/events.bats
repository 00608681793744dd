#!/usr/bin/env bats
# The README's jobs through routine events, with the settings of the shipped unit. A flush takes
# 10 ms, so that most events meet a close. The result is a table of jobs by events.
# shellcheck disable=SC2034 # the libraries use these variables
load events

# ---- The events ----

# A leader that was a follower within the last two seconds would not meet the case.
handovers() {
    local i old
    for ((i = 0; i < $1; i++)); do
        old=$(wait_leader)
        nap 2.1
        hand_over $((old % 3 + 1))
        change_quiet_file "$old"
        wait_all_follow
    done
}

restart_daemon() { # restart_daemon N HUP|KILL
    [ "$2" = HUP ] || meets_limits "$1" crash
    hold_slow_jobs "$1"
    on "$1" away "$2"
    change_quiet_file "$1"
    on "$1" back
    rm "$OUT/slow"
    within 60 "$QUORUMFS" status "$QFS_ROOT/m$1" --wait >/dev/null
    jobs_go_on
}

restarts() { # restarts HUP|KILL
    for _ in $(seq "$(rounds_of 1 5)"); do
        restart_daemon "$(wait_leader)" "$1"
        restart_daemon "$(a_follower)" "$1"
    done
}

# The last one has no majority for its closes when it gets its signal.
restart_all() {
    local n pid pids=()
    for n in 1 2 3; do
        { nap "$((n - 1))" && on "$n" away HUP && nap 4 && on "$n" back; } 3>&- &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid"; done
    jobs_go_on
}

# cuts COUNT SECONDS: of the leader and of a follower, by turns. One close comes when the member knows
# that it has no leader. Some cuts are a little longer, so that they end just after a retry of TCP.
cuts() {
    local i n writer
    for ((i = 0; i < $1; i++)); do
        if ((i % 2)); then n=$(a_follower); else n=$(wait_leader); fi
        (($2 < 10)) || meets_limits "$n" doubt expired
        hold_slow_jobs "$n"
        unplug "$n"
        change_quiet_file "$n" 3>&- &
        writer=$!
        nap 2.5
        rm "$OUT/slow"
        nap "$(($2 - 3)).$((5 + i % 5))"
        plug "$n"
        wait "$writer"
        wait_all_follow
        jobs_go_on
    done
}

# ---- All jobs ----

# bats test_tags=slow
@test "a handover fails no call" {
    jobs_start
    flushes_take 60 # so the election takes longer than a heartbeat
    handovers "$(rounds_of 3 20)"
    jobs_judge handover
    no_call_has_failed 1 2 3
}

# bats test_tags=slow
@test "a restart of a daemon" {
    jobs_start
    restarts HUP
    jobs_judge restart
}

# bats test_tags=slow
@test "a crash of a daemon" {
    jobs_start
    restarts KILL
    jobs_judge crash
}

# The new release is a copy of this one. cluster/rolling begins with an earlier release.
# bats test_tags=slow
@test "a rolling upgrade" {
    cp "$QUORUMFS" "$QFS_ROOT/bin/quorumfs"
    jobs_start
    for n in 1 2 3; do QUORUMFS=$QFS_ROOT/bin/quorumfs restart_daemon "$n" HUP; done
    jobs_judge 'rolling upgrade'
}

# bats test_tags=slow
@test "the loss of the leader's machine" {
    local lost
    jobs_start
    lost=$(wait_leader)
    power_off "$lost"
    mapfile -t MACHINES < <(others "$lost")
    change_quiet_file "$lost"
    wait_until 60 flock -n "$QFS_ROOT/m${MACHINES[0]}/$T/long.$lost" true
    plug "$lost"
    machines_start "$lost"
    jobs_judge 'loss of a machine'
}

# The member connects again after up to 4.3 s, and has the rest of `timeout` (5 s) to catch up. With a
# sanitizer, that is too short for what the others write at full speed.
# bats test_tags=slow
@test "a cut of three seconds" {
    [ -z "${QFS_SANITIZE:-}" ] || export QFS_JOB_PAUSE=0.4
    jobs_start
    cuts "$(rounds_of 2 10)" 3
    jobs_judge 'cut of 3 s'
    same 'reads' "$(cell read)" ok
}

# bats test_tags=slow
@test "a cut of thirty seconds" {
    jobs_start
    cuts "$(rounds_of 1 2)" 30
    jobs_judge 'cut of 30 s'
    same 'reads' "$(cell read)" ok
    grep -q "commit of \"/$T/abandon.* got a newer content" "$QFS_ROOT"/m?.log
}

# bats test_tags=slow
@test "all daemons restart at once" {
    jobs_start append create
    flushes_take 60
    for _ in $(seq "$(rounds_of 2 12)"); do restart_all; done
    jobs_judge 'all restart at once'
}

# bats test_tags=slow
@test "a compaction fails no call" {
    jobs_start
    for _ in $(seq "$(rounds_of 2 20)"); do
        change_quiet_file 1
        within 60 "$QUORUMFS" compact --mount "$M1" head
        jobs_go_on
    done
    jobs_judge compaction
    no_call_has_failed 1 2 3
}

# bats test_tags=slow
@test "adding and removing a member fails no call" {
    jobs_start
    "$QUORUMFS" member add --mount "$M1" -o "$OUT/token"
    on 4 in_its_network "$QUORUMFS" join "$QFS_ROOT/d4" "$OUT/token"
    # A removed member exits without joining its threads, which may be stuck after other failures.
    TSAN_OPTIONS=$TSAN_OPTIONS:report_thread_leaks=0 members_start 4
    within 60 "$QUORUMFS" status "$QFS_ROOT/m4" --wait
    change_quiet_file 1
    jobs_go_on
    member_take_out 4
    jobs_judge 'member added and removed'
    no_call_has_failed 1 2 3
}

# publish_large N MEGABYTES: through that machine. All machines get it.
publish_large() {
    local i n
    mkdir "$OUT/large"
    for ((i = 0; i < $2; i++)); do head -c 1000000 /dev/urandom >"$OUT/large/$i"; done
    within 60 "$QUORUMFS" publish "$OUT/large" "$QFS_ROOT/m$1/$T/large" >/dev/null
    for n in 1 2 3; do wait_until 240 diff -r "$OUT/large" "$QFS_ROOT/m$n/$T/large"; done
}

# bats test_tags=slow
@test "a tunnel that drops large packets fails no call" {
    jobs_start
    tunnel "$(wait_leader)"
    publish_large "$(a_follower)" 1
    change_quiet_file 1
    jobs_judge tunnel
    no_call_has_failed 1 2 3
}

# That member gets nothing new while the write is on its way. Only the hunt loses packets by chance.
# bats test_tags=slow
@test "a large write beside a far, lossy member costs it no lease or lock" {
    local far
    allow_log 'behind'
    far=$(a_follower)
    jobs_start
    move_away "$far" 80 "$(rounds_of 0 1)"
    throttle "$far" 3mbit
    publish_large "$(wait_leader)" 5
    change_quiet_file "$far"
    throttle "$far"
    move_back "$far"
    jobs_judge 'far member, large write'
}

# ---- Only echo, through many events ----

# bats test_tags=timed
@test "no echo is lost or fails in 200 handovers" {
    jobs_start append
    handovers 200
    jobs_judge '200 handovers'
    no_call_has_failed 1 2 3
}

# bats test_tags=timed
@test "no echo is lost in 10 cuts of 30 s" {
    jobs_start append slow
    cuts 10 30
    jobs_judge '10 cuts of 30 s'
}

# bats test_tags=timed
@test "no echo is lost in 30 cuts of 3 s with the default timeouts" {
    for n in 1 2 3; do on "$n" restart HUP; done
    jobs_start append slow
    cuts 30 3
    jobs_judge '30 cuts of 3 s, defaults'
}
