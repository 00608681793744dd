#!/usr/bin/env bats
# Transactions that killed programs have left behind, at each limit that they can fill.
# shellcheck disable=SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    TXN=$MNT/.quorum/txn t=${T#"$MNT/"}
    allow_log 'a write was refused'
    chmod 777 . && mkdir "$S/src" && head -c 1M /dev/urandom | tee "$S"/src/f{1..8} >/dev/null
}
teardown() {
    find "$TXN" -mindepth 1 -maxdepth 1 -exec rmdir {} +
    leave_test
}

as() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }

# crash UID NAME COUNT [MEGABYTES]: a program begins so many transactions, fills each, and is killed.
crash() {
    local status=0
    as "$1" /usr/bin/python3 -c 'import os, sys
prefix, here, count, megabytes = sys.argv[1:]
for i in range(int(count)):
    os.mkdir(prefix + str(i))
    for j in range(int(megabytes)):
        with open("%s%d/tree/%s/%d" % (prefix, i, here, j), "wb") as f:
            f.write(bytes(1 << 20))
os.kill(os.getpid(), 9)' "$TXN/$2" "$t" "$3" "${4:-0}" || status=$?
    same "status of the program" "$status" 137
}

commands_work() {
    as 1234 mkdir "$TXN/new"
    as_user put "$T/key" 1
    as_user publish "$S/src" "$T/app"
    as_user rm -r "$T/app"
    as_user rollback "$T/app"
    diff -r "$S/src" app
}

begin_living() { setpriv --reuid 1234 mkdir "$TXN/living" && as 1234 touch "$TXN/living/tree/$t/kept"; }
living_commits() { echo >"$TXN/living/commit" && test -e kept; }

@test "sixteen killed programs keep nobody out, and keep their transactions while there is room" {
    crash 1234 dead 16
    commands_work
    same states "$(cat "$TXN"/dead*/status | sort -u)" open
}

@test "at the user's limit, a dead program's transaction makes way before an older one that lives" {
    begin_living
    crash 1234 dead 999
    commands_work
    living_commits
}

@test "one that has made way cannot be begun again by mkdir -p, and commits nothing" {
    crash 1234 first 1 1
    crash 1234 dead 1000
    same status "$(<"$TXN/first0/status")" 'failed it was unused while a limit of transactions was reached'
    fails_with '' mkdir -p "$TXN/first0/tree/$t/half"
    fails_with 'Stale file handle' x "echo >$TXN/first0/commit"
    same files "$(ls)" ''
}

@test "a crash loop leaves a bounded number of them" {
    for name in a b c; do crash 1234 "$name" 1000; done
    commands_work
    (($(find "$TXN" -mindepth 1 -maxdepth 1 | wc -l) <= 2000))
}

@test "those of a killed script make way too" {
    as 1234 bash -c "mkdir $TXN/dead{1..1000}; kill -9 \$\$" || true
    as_user publish "$S/src" "$T/app"
}

# bats test_tags=slow
@test "other users' dead programs make way at the limit of all" {
    local uid
    begin_living
    for uid in {2001..2008}; do crash "$uid" "u$uid-" 1000; done
    crash 2009 last 191
    commands_work
    living_commits
}

# bats test_tags=slow
@test "dead programs hold no memory that a living one needs" {
    begin_living
    crash 1234 dead 5 51
    commands_work
    living_commits
}

# bats test_tags=timed
@test "an unused one of a program that lives makes way only after ten seconds" {
    local began=$SECONDS
    mkdir "$TXN"/idle{1..1000}
    quorumfs publish "$S/src" "$T/app"
    ((SECONDS - began >= 10))
    same "those that have failed" "$(grep -l failed "$TXN"/idle*/status)" "$TXN/idle1/status"
}

open_archives() {
    local i fd
    for i in {1..16}; do
        mkdir "$TXN/tar$i"
        # shellcheck disable=SC2034
        exec {fd}>"$TXN/tar$i/tree.tar"
    done
}

@test "an open tree.tar of a transaction that has ended keeps nobody out" {
    (open_archives && rmdir "$TXN/tar1" && quorumfs publish "$S/src" "$T/app")
}

# bats test_tags=timed
@test "an open tree.tar to which nobody writes makes way" {
    (open_archives && quorumfs publish "$S/src" "$T/app" &&
        fails_with 'Stale file handle' x "echo >$TXN/tar1/commit")
}
