#!/usr/bin/env bats
# One wrong wall clock among three decides nothing, even on the leader. It is that of member 3.
# bats file_tags=slow
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load ../../lib/readers
load sick

setup() { sick_root; }
teardown() { sick_end; }

quorumfs() { within 60 "$QUORUMFS" "$@" 3>&-; }
content_at() { cat "$QFS_ROOT/m$1/.quorum/at/$(date -ud "$2" +%FT%T.%NZ)/f"; }

all_clocks_are() { clock_is 1 "$1" && clock_is 2 "$1" && clock_is 3 "$1"; }

# The cluster is off until all clocks say that.
time_passes() {
    machines_kill 1 2 3
    all_clocks_are "$1"
    machines_start 1 2 3
    wait_all_serve
}

# make_history [OPTION of init...]: f was written 10 days ago, 4 days ago, and today.
make_history() {
    all_clocks_are -10d
    sick_cluster "$@"
    write_on 1 f oldest
    time_passes -4d
    write_on 1 f old
    time_passes +0
    write_on 1 f today
    history_is_right
}

history_is_right() {
    local n
    for n in 1 2; do
        same "f, 5 days ago" "$(content_at $n '5 days ago')" oldest
        same "f, 3 days ago" "$(content_at $n '3 days ago')" old
    done
}

starts_with_clock() { member_stop 3 && clock_is 3 "$1" && machines_start 3; }

# A write under that leader gets the right time, and the earlier ones keep theirs.
leads_and_keeps_time() {
    local after
    leads 3
    write_on 3 f newest
    writer_start 3
    writes_go_on 60 # three seconds, in which the leader also looks for old history
    writer_stop
    after=$(date -d '1 second ago' +@%s.%N)
    history_is_right
    same "f, a minute ago" "$(content_at 1 '1 minute ago' | grep -c newest)" 0
    same "f after the write" "$(content_at 1 "$after")" newest
    leads 1
    write_on 1 f last
    history_is_right
}

@test "health names a clock that is 90 s off, until it is right" {
    local n offset
    clock_is 3 +0
    sick_cluster
    for offset in +90 -90; do
        clock_is 3 $offset
        for n in 1 2 3; do QFS_NAP=0.2 wait_until 30 health_names $n 3 clock; done
        clock_is 3 +0
        wait_until 30 all_are_healthy
    done
}

@test "history: a leader that is 7 days behind rewrites no time" {
    make_history
    starts_with_clock -7d
    leads_and_keeps_time
}

@test "history: a clock that was corrected just after the start rewrites no time" {
    make_history
    starts_with_clock -7d
    clock_is 3 +0
    leads_and_keeps_time
}

@test "history: a leader that is 40 days behind deletes nothing of 30 days" {
    make_history --retain time:30d
    starts_with_clock -40d
    leads_and_keeps_time
}

@test "history: a leader that is a year ahead deletes nothing of 30 days" {
    make_history --retain time:30d
    starts_with_clock +1y
    leads_and_keeps_time
}

# tokens_for DURATION: a join token and an access token, both made on machine 3, where the
# command has the same clock as the daemon.
tokens_for() {
    local -x QFS_PROGRAM=$QUORUMFS FAKETIME_TIMESTAMP_FILE=$QFS_ROOT/clock3
    local QUORUMFS=$SICK_LIB/faketime.sh
    mkdir "$M3/conf" && write_on 3 conf/f content
    JOIN=$(INVITER=3 reader_line --for "$1")
    quorumfs token create web --mount "$M3" --read conf --for "$1" >"$QFS_ROOT/token"
}

follow_once() { quorumfs follow conf "$QFS_ROOT/live" --token-file "$QFS_ROOT/token" --once; }

# A follower picks any member, so it tries several times.
@test "tokens: a leader that is behind revives none" {
    all_clocks_are -2d
    sick_cluster
    tokens_for 1d
    follow_once
    time_passes +0
    starts_with_clock -2d
    leads 3
    write_on 3 f now
    ! reader_join r1 "$JOIN" || fail "an expired token has let a reader join"
    for _ in {1..9}; do ! follow_once || fail "an expired token has given access"; done
}

@test "tokens: a leader that is 5 years ahead ends none" {
    clock_is 3 +0
    sick_cluster
    tokens_for 1d
    starts_with_clock +5y
    leads 3
    write_on 3 f now
    reader_join r1 "$JOIN"
    for _ in {1..9}; do follow_once; done
}

@test "tokens: those that a member makes while it is 7 days behind are valid" {
    sick_cluster
    starts_with_clock -7d
    tokens_for 1d
    reader_join r1 "$JOIN"
    follow_once
}

@test "a follower that starts on a member whose clock is an hour ahead keeps its delay" {
    clock_is 3 +1h
    sick_cluster
    wait_until 30 health_names 3 3 clock
    mkdir "$M1/conf" && write_on 1 conf/f good
    local -x QFS_PROGRAM=$QUORUMFS FAKETIME_TIMESTAMP_FILE=$QFS_ROOT/clock3
    follow_after() { "$SICK_LIB/faketime.sh" follow "$M3/conf" "$QFS_ROOT/live" --once --delay "$1"; }
    takes_it() { follow_after 1s | grep 'is in use'; }
    follow_after 10m
    write_on 1 conf/f new
    follow_after 10m | grep 'is due in'
    QFS_NAP=0.5 wait_until 30 takes_it
}
