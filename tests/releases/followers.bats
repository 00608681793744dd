#!/usr/bin/env bats
# A follower goes on from the copy and the state that an earlier release has left.
# shellcheck disable=SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load old
load stored

setup() { enter_own_cluster 1; }

teardown() {
    [ -z "${follower:-}" ] || kill "$follower"
    leave_disk
    leave_own_cluster
}

comes_from() { unpack "$1" && enter_disk; } # comes_from ARCHIVE
once() { quorumfs follow --once --state state m1/app "$@"; }
permissions() { stat -c '%g:%a' "$@" | xargs; }

@test "a token of 0.5.0 still works, and its copy is continued" {
    comes_from token-0.5.0
    quorumfs follow app live --once --token-file token
    holds live/conf '1\n'
    echo 2 >m1/app/conf
    quorumfs follow app live --once --token-file token
    holds live/conf '2\n'
}

# With more than 1,000 names, a running follower learns of local edits from inotify.
# bats test_tags=slow
@test "the modes are those that 0.6.0 delivers, and its files and its saved original are known" {
    comes_from modes-0.6.0
    mkdir "$QFS_ROOT/many"
    touch "$QFS_ROOT"/many/quiet{1..1001}
    quorumfs publish "$QFS_ROOT/many" m1/app/many
    "$QUORUMFS" follow --state state m1/app etc --plain --mode 640 &>out 3>&- &
    follower=$!
    wait_until 120 grep 'is in use$' out
    mv m1/app/{b,closed/b}
    becomes files "$(<listing)" copy_listing etc
    rm m1/app/{a,closed/b}
    wait_until 120 test ! -e etc/closed/b -a ! -e etc/a
    same "the original" "$(cat state/*/saved/*/a)" mine
}

@test "an upgrade from 0.7.0 makes no preserved file more readable" {
    comes_from preserved-0.7.0
    chmod 644 m1/app/equal
    chmod 600 m1/app/key
    once etc --plain --preserve
    once dropped --plain
    same upgraded "$(permissions etc/{conf,equal,key} dropped/conf)" '33:640 0:600 0:600 33:640'
    echo 2 | tee m1/app/{conf,key}
    once etc --plain --preserve
    same 'after a change' "$(<etc/conf) $(permissions etc/{conf,key})" '2 33:640 0:600'
}

@test "a mode that 0.8.0 has remembered only narrows" {
    comes_from remembered-0.8.0
    quorumfs put m1/app/key secret --mode 600
    once etc --plain --preserve 2>&1 | grep 'key" gets the mode 600: its earlier local mode 644'
    echo 2 >m1/app/conf
    once etc --plain --preserve
    same files "$(<etc/conf) $(permissions etc/{conf,key})" '2 33:640 0:600'
}
