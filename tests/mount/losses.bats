#!/usr/bin/env bats
# A script that has ignored a loss hears of it by its next call that counts on the writes.
# shellcheck disable=SC2016
load ../lib/harness
load ../lib/linger
setup_file() {
    root_file
    export QUORUMFS_FAILPOINTS="fs.commit.fail=while:$QFS_ROOT/fail,store.commit=hold:$QFS_ROOT/hold"
    QUORUMFS_FAILPOINTS+=,fs.writers.full=error # so a clean restart loses writes, too
    daemon_start && allow_restarts
    allow_log 'writes to .* are dropped|commit of .* failed'
}
teardown_file() { unmount_file; }
setup() {
    enter_test && cd /
    put "$T/f" old
    actor_start A
}
teardown() {
    rm -f "$QFS_ROOT/fail" "$QFS_ROOT/hold"
    daemon_alive || back
    leave_test
}

EIO="Input/output error"
append() { x "echo -n '$2' >>'$1'"; }

# lose HOW FILE FLAGS: A writes to the file, and that is lost.
lose() {
    [ "$1" != fail ] || needs_failpoints
    A open 3 "$2" "$3"
    A write 3 new
    case $1 in
        kill) actor_signal A KILL && actor_start A ;;
        fail) touch "$QFS_ROOT/fail" && A fails ETIMEDOUT close 3 && rm "$QFS_ROOT/fail" ;;
        *) restart "$1" && A fails ESTALE close 3 ;;
    esac
}

each_call_fails_once() { # HOW ERROR
    local t
    t=$(mktemp -p "$T")
    lose "$1" "$t" wt
    fails_with "$2" sync "$t"
    fails_with "$EIO" mv "$t" "$T/f"
    holds "$T/f" old
    sync "$t"
    mv "$t" "$T/empty"

    lose "$1" "$T/f" wt
    fails_with "$EIO" append "$T/f" footer
    chmod 640 "$T/f"
    fails_with "$EIO" chmod 666 "$T/f"
    holds "$T/f" old
    append "$T/f" +
    chmod 600 "$T/f"
    fails_with "$EIO" mv "$T/f" "$T/g"

    lose "$1" "$T/new" wct
    fails_with "$EIO" append "$T/new" footer
    absent "$T/new"
    append "$T/new" line
    holds "$T/new" line
}

@test "a killed writer fails no later call" {
    lose kill "$T/new" wct
    rm -f "$T/new"
    append "$T/new" line
    mv "$T/new" "$T/moved"
    holds "$T/moved" line

    A open 4 "$T/f" wt
    lose kill "$T/f" wa
    sync "$T/f"
    lose kill "$T/f" wt
    sync "$T/f"
    chmod 666 "$T/f"
    append "$T/f" +
    mv "$T/f" "$T/g"
    holds "$T/g" old+
}

@test "after a failed commit, sync, mv, an append and chmod each fail once" {
    each_call_fails_once fail "timed out"
    grep -q 'the rename of .* fails once' "$MNT.log"
}

@test "and after a crash" {
    each_call_fails_once KILL "Stale file"
}

@test "sync also reports a write through a lease that a restart has dropped" {
    local signal lease=$MNT/.quorum/leases/lost
    needs_failpoints
    mkdir "$lease"
    echo 1h >"$lease/ttl"
    for signal in KILL HUP; do
        lose $signal "$lease/keys/${T#"$MNT/"}/f" wct
        fails_with "Stale file" sync "$T/f"
        holds "$T/f" old
    done
    restart KILL
    sync "$T/f"
}

# bats test_tags=slow
@test "a mark outlasts restarts, and is not made twice" {
    needs_failpoints
    A open 3 "$T/f" wt
    A write 3 new
    restart HUP
    restart KILL
    fails_with "Stale file" setsid -w sync "$T/f"
    restart HUP
    setsid -w sync "$T/f"
    A fails ESTALE close 3
    restart KILL
    fails_with "$EIO" mv "$T/f" "$T/g"
}

leave_to_child() { # B has only inherited the file, so its close does not wait for the commit
    A open 3 "$T/f" wt
    actor_fork A B
    A close 3
}

@test "a crash during a commit that no close waits for leaves a mark" {
    needs_failpoints
    leave_to_child
    touch "$QFS_ROOT/hold"
    B close 3
    stat -f "$MNT" >/dev/null
    away KILL
    rm "$QFS_ROOT/hold"
    back
    # Raft may have logged the commit before the crash.
    ! mv "$T/f" "$T/g" || holds "$T/g" ''
}

@test "a rename waits for such a commit, and fails with it" {
    needs_failpoints
    leave_to_child
    touch "$QFS_ROOT/fail"
    B close 3
    fails_with "$EIO" mv "$T/f" "$T/g"
    holds "$T/f" old
}

@test "a new content ends the mark, and other sessions and users never meet it" {
    lose fail "$T/f" wt
    chmod 777 "$T"
    setpriv --reuid=1234 --regid=1234 --clear-groups sync "$T/f"
    setsid -w mv "$T/f" "$T/g"
    setsid -w sh -c "echo -n + >>'$T/g'"
    fails_with "$EIO" append "$T/g" footer
    put "$T/g" new
    sync "$T/g"
    mv "$T/g" "$T/f"

    lose fail "$T/f" wt
    mkdir "$S/tree"
    echo -n published >"$S/tree/f"
    "$QUORUMFS" publish "$S/tree" "$T" >/dev/null
    append "$T/f" +
    holds "$T/f" published+
}

@test "a content that is written in place ends it too" {
    echo -n SECRET >"$S/source"
    chmod 750 "$S/source"
    lose fail "$T/f" wt
    rsync -a --inplace "$S/source" "$T/f"
    same mode "$(stat -c %a "$T/f")" 750
}

@test "SQLite recovers from its crash at the first try" {
    sqlite3 "$T/db" 'create table a(b)'
    sqlite3 "$T/db" 'pragma cache_size=1' begin 'insert into a values(randomblob(200000))' \
        '.shell kill -9 $PPID' || true
    [ -s "$T/db-journal" ]
    same rows "$(sqlite3 -cmd '.timeout 20000' "$T/db" 'select count(*) from a')" 0
}

@test "an append to a lost new file fails also if somebody takes the name meanwhile" {
    lose fail "$T/new" wct
    A open 3 "$T/new" wca
    setsid -w touch "$T/new"
    A fails EIO write 3 footer
    holds "$T/new" ''
}

@test "lost appends fail only the next sync" {
    lose fail "$T/f" wa
    append "$T/f" +
    chmod 600 "$T/f"
    mv "$T/f" "$T/g"
    fails_with "timed out" sync "$T/g"
    holds "$T/g" old+
}

# bats test_tags=slow
@test "marks are bounded, and one user's flood ends no mark of another" {
    lose fail "$T/f" wt
    mkdir -m 777 "$T/many"
    touch "$QFS_ROOT/fail"
    setpriv --reuid=1234 --regid=1234 --clear-groups bash -c '
        cd "$0"; for i in {1..1100}; do echo >"$i"; done' "$T/many" 3>&-
    rm "$QFS_ROOT/fail"
    fails_with "$EIO" mv "$T/f" "$T/g"
    same refused "$(cd "$T/many" && for i in {1..1100}; do echo >>"$i"; done 2>&1 | grep -c error |
        awk '{ print ($1 > 900 && $1 < 1000) }')" 1
}

@test "a stat before a restart does not make a later read old" {
    A open 3 "$T/f" r
    A pread 3 0 99
    A stat "$T/f"
    restart KILL
    put "$T/f" newer
    QFS_NAP=0.11 nap # the time for which a stat chooses the version of the next read
    A pread 3 0 99
    same content "$(said)" newer
}

@test "a killed keeper is started again, and holds the mount" {
    local old
    old=$(keeper)
    kill -9 "$old"
    expect_log 'qfs-linger was killed: it is started again'
    [ "$(keeper)" != "$old" ]
    [ "$(keeper)" != 0 ]
    becomes health ok cat "$MNT/.quorum/health"
    A open 3 "$T/f" r
    restart KILL
    A read 3 99
    same content "$(said)" old
}

@test "killed helpers are started again, and watchers get what they missed" {
    local round helpers started=()
    mkdir "$S/tree"
    watch "$S/events" -m -e create,moved_to,close_write --format %f "$T"
    for round in 1 2; do
        helpers=$(pgrep -P "$(daemon_pid)" qfs-helpers)
        kill -9 "$helpers"
        wait_until 10 has_ended "$helpers"
        echo $round >"$S/tree/$round"
        "$QUORUMFS" publish "$S/tree" "$T" >/dev/null
        wait_until 10 grep -qx $round "$S/events"
    done
    kill "${started[@]}"
    expect_log 'qfs-helpers has died: it is started again'
}

# bats test_tags=slow
@test "every revision of random scripts is one that a writer meant" {
    within 500 python3 -B "$BATS_TEST_DIRNAME/../programs/revisions.py" "$QFS_SEED" \
        "$(rounds_of 12 150)" "$S"
}

# bats test_tags=timed
@test "also when strangers hold locks, and when the majority is lost" {
    within 500 python3 -B "$BATS_TEST_DIRNAME/../programs/revisions.py" \
        --faults kill,restart,lock,outage "$QFS_SEED" "$(rounds_of 3 40)" "$S"
}
