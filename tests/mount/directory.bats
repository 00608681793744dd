#!/usr/bin/env bats
# A member keeps to the data directory that it has locked. A join that was begun stays a join.
load ../lib/harness
load ../lib/cluster
load ../lib/alone

# A member that has failed exits without joining its threads, since they may be stuck.
export TSAN_OPTIONS=report_thread_leaks=0

health_says() { grep -q "$1" "$MNT/.quorum/health"; }

# A member serves before it has allocated its two spare segments, and stops if that fails.
has_spare_segments() { (($(find "$DIR/raft" -name 'open-*' -size 8M | wc -l) >= 3)); }

# begin_closed: a cluster of one on loopback that takes in who is invited; $port is free.
begin_closed() {
    allow_coming_and_going
    allow_log 'replica: .*2 voters'
    port=$(next_ports)
    quorumfs init "$DIR" --listen "127.0.0.1:$((port + 1))" --closed yes "${PATIENT[@]}"
    daemon_start
    line=$(quorumfs member add --mount "$MNT")
}

@test "a member that lives on in a container harms neither the log nor the mount of its successor" {
    local old
    daemon_start
    save "$MNT/f" old
    cp "$MNT/.quorum/snapshot.db" backup.db
    old=$(daemon_pid)
    mkdir container
    mount --bind "$MNT" container
    umount "$MNT"
    mv "$DIR" "$DIR.before"
    grep -q 'the data directory was moved' container/.quorum/health
    quorumfs restore backup.db "$DIR"
    quorumfs mount "$DIR" "$MNT"
    save "$MNT/g" new
    kill -TERM "$old"
    daemon_gone 0
    umount -l container
    mounted
    save "$MNT/h" newer
    unmount "$MNT"
    wait_until 10 flock -n "$DIR/lock" true
    quorumfs check "$DIR"
    quorumfs check "$DIR.before"
    daemon_start
    same files "$(cat "$MNT"/[fgh] | paste -sd' ')" 'old new newer'
}

@test "a member that is alone refuses writes when its directory is deleted, and serves reads" {
    daemon_start
    wait_until 10 has_spare_segments
    mkdir "$MNT/d"
    save "$MNT/d/f" precious
    allow_log 'the data directory .* is deleted'
    rm -rf "$DIR"
    wait_until 10 health_says 'the data directory is deleted'
    fails_with 'Input/output error' mkdir "$MNT/lost"
    cp -r "$MNT/d" saved
    holds saved/f 'precious\n'
}

@test "a member stops when another process makes a cluster in its emptied directory" {
    daemon_start
    wait_until 10 has_spare_segments
    allow_log 'the data directory'
    kill -STOP "$(daemon_pid)"
    rm -rf "${DIR:?}"/*
    quorumfs init "$DIR"
    kill -CONT "$(daemon_pid)"
    daemon_gone 1
    quorumfs check "$DIR"
}

# bats test_tags=slow
@test "a member of several stops when its directory is deleted" {
    begin_closed
    quorumfs join "$DIR.2" "$line" --listen "127.0.0.1:$port"
    second daemon_start
    second wait_until 10 has_spare_segments
    becomes role voter cat "$MNT/.quorum/members/2/role"
    save "$MNT.2/f" joined # the files that a join changes have been written by now
    allow_log 'the data directory .* is deleted: remove this member'
    wait_until 10 rm -rf "$DIR.2" # the daemon may create a file meanwhile
    second daemon_gone 1
}

@test "after a join that was refused, neither mount nor init makes a cluster of the directory" {
    begin_closed
    echo "revoke $(cut -d' ' -f1 "$MNT/.quorum/invitations")" >"$MNT/.quorum/invitations"
    fails_with 'get a new join token with "quorumfs member add"' \
        quorumfs join "$DIR.2" "$line" --listen "127.0.0.1:$port"
    fails_with 'did not finish: repeat' quorumfs mount "$DIR.2" "$MNT.2"
    fails_with 'did not finish: repeat' quorumfs init "$DIR.2"
    quorumfs join "$DIR.2" "$(quorumfs member add --mount "$MNT")" --listen "127.0.0.1:$port"
    absent "$DIR.2/join"
}

@test "nor after a join whose line was damaged" {
    fails_with 'bad JOIN-TOKEN' quorumfs join "$DIR" qfs1abc
    fails_with 'did not finish: repeat' quorumfs mount "$DIR" "$MNT"
}

@test "a join that was killed goes on with the same line, as the same member" {
    needs_failpoints
    begin_closed
    QUORUMFS_FAILPOINTS=replica.join.fetched=crash \
        run quorumfs join "$DIR.2" "$line" --listen "127.0.0.1:$port"
    same members "$(cd "$MNT/.quorum/members" && echo *)" '1 2'
    fails_with 'did not finish: repeat' quorumfs mount "$DIR.2" "$MNT.2"
    cp -a "$DIR.2" clone # on another machine it must not become the same member
    fails_with 'join token is not known' \
        quorumfs join clone "$line" --listen "127.0.0.1:$((port + 2))"
    quorumfs join "$DIR.2" "$line" --listen "127.0.0.1:$port"
    second daemon_start
    save "$MNT.2/f" joined
    same members "$(cd "$MNT/.quorum/members" && echo *)" '1 2'
}

# bats test_tags=slow
@test "a port that is in use is refused before the invitation is used" {
    begin_closed
    fails_with 'another process listens on' \
        quorumfs join "$DIR.2" "$line" --listen "127.0.0.1:$((port + 1))" --timeout 100ms
    quorumfs join "$DIR.2" "$line" --listen "127.0.0.1:$port"
    run quorumfs init third --listen "127.0.0.1:$((port + 1))"
    [[ $status == 0 && $output == *'warning: init: another process listens on'* ]]
}

@test "init refuses a setting whose line the daemon could not read, and makes nothing" {
    local host seeds
    host=$(printf 'h%.0s' {1..55})
    seeds=${host}1:7400,${host}2:7400,${host}xyz:7400
    fails_with 'would have 195 bytes, and 190 are allowed' \
        quorumfs init "$DIR" --seeds "$seeds"
    absent "$DIR"
    quorumfs init "$DIR" --seeds "${seeds:5}"
    quorumfs check --settings "$DIR"
}
