#!/usr/bin/env bats
# What the log says on a bad day.
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load sick

setup() { sick_root; }
teardown() { sick_end; }

# to_journal COMMAND...: its standard error is a socket that JOURNAL_STREAM names, as under systemd.
to_journal() {
    python3 -c '
import os, socket, subprocess, sys
ours, theirs = socket.socketpair()
stream = os.fstat(theirs.fileno())
os.environ["JOURNAL_STREAM"] = f"{stream.st_dev}:{stream.st_ino}"
subprocess.run(sys.argv[1:], stderr=theirs)
theirs.close()
print(ours.makefile().read(), end="")' "$@"
}

last_word_on_majority() { grep -oP '\w+(?= the majority)' "$QFS_ROOT/m$1.log" | tail -1; }

@test "the journal gets the release and the priorities, also of a start that fails" {
    local release
    release=$("$QUORUMFS" --version)
    cd "$QFS_ROOT" || return 1
    "$QUORUMFS" init d1
    mkdir m1
    rm d1/raft/metadata1
    to_journal "$QUORUMFS" mount d1 m1 -f -o create,quota=1G,log-level=error | tee journal
    grep -Fx "<6>quorumfs: release ${release#* } starts" journal
    grep '^<4>quorumfs: warning: .*has a cluster already' journal
    grep '^<3>quorumfs: .*metadata1' journal
    to_journal "$QUORUMFS" serve d1 | grep '^<3>quorumfs: .*metadata1'
    # shellcheck disable=SC2016
    to_journal sh -c '"$0" serve d1 2>&1' "$QUORUMFS" | grep '^quorumfs: .*metadata1'
}

@test "without a data directory the advice is the disk, then join, and init last" {
    mkdir "$QFS_ROOT/m1"
    run "$QUORUMFS" mount "$QFS_ROOT/d1" "$QFS_ROOT/m1" -o nocreate
    [[ $output == *'disk is not mounted'*'quorumfs join'*'only on the first machine'*'quorumfs init'* ]]
}

# bats test_tags=slow
@test "a member logs when it has lost and regained the majority" {
    PATIENT=(--session-ttl 1h)
    sick_cluster
    machines_kill 2 3
    becomes "the majority" lost last_word_on_majority 1
    machines_start 2
    becomes "the majority" regained last_word_on_majority 1
}

# So it is for a leader that was frozen, until it hears of its successor.
# bats test_tags=timed
@test "a leader without a majority does not say that the others have lost their sessions" {
    # shellcheck disable=SC2034 # it steps down only after the sessions' time is over
    PATIENT=(--session-ttl 2s --election-timeout 4s)
    sick_cluster
    machines_kill 3
    wait_until 30 grep 'member 3 was not heard of' "$M1.log"
    machines_kill 2
    becomes "the leader" 0 said_by 1 leader
    same "false lines" "$(grep 'member 2 was not heard of' "$M1.log")" ''
}
