#!/usr/bin/env bats
# A full history gives the state of a time or refuses it, and stays within its limit.
load ../lib/harness
load ../lib/cluster
load ../lib/alone
load ../lib/api
load ../lib/commands

field() { setting_of "$MNT/.quorum/status" "$1"; }
backlog() { sed -n 's/^quorumfs_compaction_backlog_revisions //p' "$MNT/.quorum/metrics"; }
has_passed() { (($(date +%s%N) > $1)); }
is_compacted() { (($(field compacted) > $1)); }
is_refused() { ! quorumfs get "$@"; }

let_a_moment_pass() { wait_until 5 has_passed $(($(date +%s%N) + 300000000)); }

rewrite_state() { # rewrite_state TIMES
    local i
    for ((i = 0; i < $1; i++)); do printf %09000d "$i" >"$MNT/app/state"; done
}

# At the time $THEN, app/conf is "one", which the revision $ONE has made it, and app/state exists.
fill_history() {
    echo revisions:50,bytes:1M >"$MNT/.quorum/config/retain"
    mkdir "$MNT/app"
    echo one >"$MNT/app/conf"
    ONE=$(rev)
    let_a_moment_pass
    rewrite_state 5
    let_a_moment_pass
    THEN=$(date -u +%FT%T.%NZ)
    let_a_moment_pass
    rewrite_state 100
    echo two >"$MNT/app/conf"
    rewrite_state 200
    wait_until 60 is_compacted $((ONE + 150))
    wait_until 60 is_refused "$MNT/app/state" --at $((ONE + 50))
}

@test "rollback to a time deletes no busy file that existed then, and a quiet one goes back" {
    daemon_start
    fill_history
    ends_with 1 compacted quorumfs rollback "$MNT/app" "$THEN"
    ends_with 1 compacted quorumfs get "$MNT/app/state" --at "$THEN"
    fails_with 'Stale file handle' ls "$MNT/.quorum/at/$THEN/app/"
    [ -s "$MNT/app/state" ]
    quorumfs rollback "$MNT/app/conf" "$THEN"
    holds "$MNT/app/conf" 'one\n'
    becomes backlog 0 backlog
}

# Sets `all` and `limited`. It fails if the member has forgotten more of the history meanwhile.
read_both_logs() { # read_both_logs FORM
    all=$(quorumfs log "$MNT/app" "$1" 2>&1)
    limited=$(quorumfs log "$MNT/app" "$1" -n 1000 2>&1)
    [ "$(quorumfs log "$MNT/app" "$1" 2>&1)" = "$all" ]
}

@test "log -n and rollback go back as far as the history does, and say where that ends" {
    local form all limited
    daemon_start
    fill_history
    becomes backlog 0 backlog
    for form in --revisions --saves; do
        wait_until 60 read_both_logs $form
        [[ $all == *'has been compacted'* ]]
        same "log $form" "$limited" "$all"
    done
    echo three >three && quorumfs publish three "$MNT/app/conf"
    quorumfs rollback "$MNT/app"
    holds "$MNT/app/conf" 'two\n'
}

# bats test_tags=slow
@test "a time in what 0.11.0 has compacted is refused, also by compact, and the number works" {
    local old
    old=$("$QFS_LIB/release.sh")
    QUORUMFS=$old QFS_FAILPOINTS=0 daemon_start
    fill_history
    daemon_stop
    daemon_start
    ends_with 1 'give its number' quorumfs rollback "$MNT/app" "$THEN"
    ends_with 1 'give its number' quorumfs compact "$THEN" --mount "$MNT"
    same conf "$(quorumfs get "$MNT/app/conf" --at "$ONE")" one
}

# bats test_tags=timed
@test "compaction keeps up with 64 steady writers" {
    local api
    api=127.0.0.1:$(api_port)
    daemon_start --etcd "http://$api"
    echo bytes:8M >"$MNT/.quorum/config/retain"
    within 120 "$QFS_TESTBIN/../tests/bench/etcdload" put -n 64 -k 1000 -d 30 "$api"
    echo "revisions: $(rev), backlog: $(backlog), database: $(du -ms "$DIR"/state-*.db)"
    (($(stat -c %s "$DIR"/state-*.db) < 64 << 20))
}
