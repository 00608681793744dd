#!/usr/bin/env bats
# Who holds which lock: .quorum/holders and `quorumfs status --locks`.
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/actor
load ../lib/commands

setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    actors_end
    wait_until 30 is_listed 0
    leave_test
}

is_listed() { [ "$(wc -l <"$MNT/.quorum/holders")" = "$1" ]; }
columns() { cut -f "$1" "$MNT/.quorum/holders" | tr '\t' ' '; }
as_nobody() { setpriv --reuid=65534 --regid=65534 --clear-groups "$@"; }
here() { echo "${T#"$MNT"}"; }

@test "each holder and waiter has a line, in order of arrival" {
    local before
    before=$(date +%s)
    put f x
    actor_start A
    actor_start B
    A open 3 f +
    B open 3 f +
    A flock 3 x
    B lock 3 r 10 5
    B lock 3 w 100 0
    A open 4 "$MNT/.quorum/locks/job" w
    actor_begin B flockw 3 s
    wait_until 30 is_listed 5
    same locks "$(columns 1-9)" "$(here)/f flock holds exclusive  1 $HOSTNAME 0 ${ACTOR_PID[A]}
$(here)/f fcntl holds shared 10-14 1 $HOSTNAME 0 ${ACTOR_PID[B]}
$(here)/f fcntl holds exclusive 100- 1 $HOSTNAME 0 ${ACTOR_PID[B]}
/.quorum/locks/job named holds exclusive  1 $HOSTNAME 0 ${ACTOR_PID[A]}
$(here)/f flock waits shared  1 $HOSTNAME 0 ${ACTOR_PID[B]}"
    same command "$(columns 10 | sort -u)" actor
    same token "$(columns 11 | sed -n 4p)" "$(fact "$MNT/.quorum/locks/job" token)"
    (($(columns 12 | head -1) >= before && $(columns 12 | head -1) <= $(date +%s)))
    same "a waiter's token and time" "$(columns 11,12 | tail -1)" " "
}

has_passed() { (($(date +%s) > $1)); }

@test "the age is that of the lock, also when history has gone" {
    local since
    put f x
    actor_start A
    A open 3 f +
    A flock 3 x
    since=$(columns 12)
    wait_until 30 has_passed $((since + 1))
    put g x
    same since "$(columns 12)" "$since"
    put g y
    rev >"$MNT/.quorum/compact"
    [[ $(columns 12) == "<"* ]]
    quorumfs status "$MNT" --locks | grep -q 'holds exclusive, for over '
}

@test "status --locks puts the waiters below their lock, and keeps names from the terminal" {
    local name=$'a\e[2J\nb\tc' text
    : >"$name"
    put z x
    actor_start A
    actor_start B
    A open 3 "$name" +
    A open 4 z +
    B open 3 "$name" +
    A flock 3 x
    A lock 4 w 0 1
    actor_begin B flockw 3 x
    wait_until 30 is_listed 3
    text=$(quorumfs status "$MNT" --locks | tail -5 | sed 's/for [0-9]* s/for N s/')
    same list "$text" "  flock lock \"$T/a\\033[2J\\nb\\tc\"
    holds exclusive, for N s: actor (pid ${ACTOR_PID[A]}, uid 0) on $HOSTNAME, machine 1
    waits exclusive: actor (pid ${ACTOR_PID[B]}, uid 0) on $HOSTNAME, machine 1
  fcntl lock $T/z
    holds exclusive, bytes 0-0, for N s: actor (pid ${ACTOR_PID[A]}, uid 0) on $HOSTNAME, machine 1"
    quorumfs status "$MNT" --locks --json | python3 -c '
import json, sys
all = json.load(sys.stdin)["holders"]
assert [h["state"] for h in all] == ["holds", "waits", "holds"], all
assert all[0]["path"] == sys.argv[1] and all[2]["last"] == 0 and "since" not in all[1], all' "$(here)/$name"
}

@test "a user sees only the locks of files whose names that user can find" {
    mkdir -m 755 open
    mkdir -m 711 unlisted
    mkdir -m 755 unlisted/below
    chmod 755 .
    touch open/f unlisted/f unlisted/below/f gone
    chmod 600 open/f
    actor_start A
    A open 3 open/f +
    A open 4 unlisted/f +
    A open 5 unlisted/below/f +
    A open 6 gone +
    for fd in 3 4 5 6; do A flock "$fd" x; done
    rm gone
    is_listed 4
    [[ $(columns 1 | tail -1) == "inode "[1-9]* ]]
    same paths "$(as_nobody cut -f1 "$MNT/.quorum/holders")" "$(here)/open/f"
}

@test "more locks than fit into one page are all listed, and none needs a repair" {
    put f x
    python3 -c '
import fcntl, os, sys
fd = os.open("f", os.O_RDWR)
for i in range(300):
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 2 * i)
assert len(open(sys.argv[1]).readlines()) == 300' "$MNT/.quorum/holders"
    wait_until 30 is_listed 0
    quorumfs status "$MNT" --locks | grep -q 'no lock is held'
    same repairs "$(setting_of "$MNT/.quorum/status" lock_repairs)" 0
}

@test "control holders escapes a lock's name for a terminal, and gives a pipe the file's bytes" {
    local said
    exec 8>$'a\e[2J\xc2\x9b\xff\xc3\xa4'
    flock 8
    said=$(on_terminal "'$QUORUMFS' control holders --mount '$MNT'")
    quorumfs control holders --mount "$MNT" | cmp - "$MNT/.quorum/holders"
    exec 8>&-
    [[ $said == *$'/a\\033[2J\\302\\233\\377\xc3\xa4\tflock\t'* ]] || fail "it prints ${said@Q}"
}
