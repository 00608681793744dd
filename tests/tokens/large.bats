#!/usr/bin/env bats
# A running follow --plain with more than 1,000 names, which learns of local edits from inotify.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1; }
teardown_file() { cluster_file_end; }

# The follower works on a tmpfs, since it trusts inotify only on some file systems.
setup() {
    enter_token_test
    tree=$M1/$T/large ticks=0
    mkdir work
    mount -t tmpfs tmpfs work
    cd work || return 1
    mkdir -p src/{many,d} top/etc
    touch src/many/quiet{1..1001} src/quiet0
    echo 1 | tee src/{a,b,d/f}
    quorumfs publish src "$tree"
    etc=$PWD/top/etc from=("$tree")
}

teardown() {
    cd "$S" || return 1
    umount -l work
    leave_token_test
}

follow() { # follow OPTION...
    "$QUORUMFS" follow "${from[@]}" "$etc" --plain --state state "$@" &>>"$S/out" 3>&- &
    follower=$!
    jobs+=("$follower")
    tick
    tick
}

# Changes one file, and waits until the follower has reloaded and recorded that.
tick() {
    quorumfs put "$tree/tick" $((++ticks))
    wait_until 120 has_taken "$(getfattr --absolute-names --only-values -n user.quorum.mod_revision "$tree/tick")"
}
has_taken() { awk -v rev="$1" '/ is in use$/ && $2 >= rev { found = 1 } END { exit !found }' "$S/out"; }

view() { (cd "$1" && find . -path './many/*' -o -printf '%p %y %m %l\n' -type f -exec cksum {} + | sort); }
is_equal() { same "$1" "$(view "$etc") $(find "$etc/many" -type f | wc -l)" "$(view "$tree") 1001"; }

touches_no_other_file() {
    local change tracer
    follow --reload true
    strace -p "$follower" -e trace=%file -o trace 2>attached 3>&- &
    tracer=$!
    wait_until 60 grep attached attached
    for change in 'echo 2 >a' 'chmod 600 a' 'echo 3 >d/new' 'mv a d/f' 'ln -sf d/f b' 'rm b; echo 4 >b' 'rm d/*'; do
        env -C "$tree" sh -c "$change"
        tick
        is_equal "$change"
    done
    kill "$tracer"
    wait "$tracer" || true
    grep -q 'rename.*"new"' trace
    same 'calls for other files' "$(grep -c quiet trace)" 0
    same 'the hidden copy' "$(view state/*/copy/..data)" "$(view "$tree")"
}

@test "a change of files touches no other file" { touches_no_other_file; }

@test "that also holds with a token" {
    quorumfs token create "$T" --read "$T/large" -o token --mount "$M1"
    from=("$T/large" --token-file token)
    touches_no_other_file
}

overflow() {
    python3 -c 'import os, sys
for i in range(int(sys.argv[1]) + 1): os.utime("xy"[i % 2])' "$(</proc/sys/fs/inotify/max_queued_events)"
}

@test "the manifest is flushed before a file is replaced, and the copy for the next change after it" {
    local tracer
    follow
    strace -p "$follower" -y -e trace=/^rename,fsync -o trace 2>attached 3>&- &
    tracer=$!
    wait_until 60 grep attached attached
    tick
    kill "$tracer"
    wait "$tracer" || true
    same "flushes and the rename" "$(grep -oE '/(manifest|tick)>|"tick"' trace | paste -sd ' ')" \
        '/tick> /manifest> "tick" /tick> /manifest>'
}

@test "the next change undoes each kind of local edit" {
    local edit
    follow
    for edit in 'echo x >>a' 'sed -i s/1/x/ d/f' 'chmod 600 b' 'rm d/f' 'mv a ..' 'chmod 700 d' 'rm -r d' \
        'touch x y; overflow; rm x y; echo x >a' 'mount -t tmpfs tmpfs d' 'echo x >d/f' \
        'cd ../..; cp -a top new; mv top old; mv new top; echo x >top/etc/a' \
        'ln b ../link; touch a' 'echo x >../link' 'rm a ../../state/*/copy/..data/b'; do
        (cd "$etc" && eval "$edit")
        tick
        is_equal "$edit"
    done
}

@test "what the reload has changed stays, also at the next start, and a file that it removes comes back" {
    follow --reload 'touch a tick; cat b >../loaded; ! test -e ../removes || rm b ../removes'
    touch top/removes
    tick
    absent "$etc/b"
    tick
    holds top/loaded '1\n'
    tick
    same 'the record' "$(head -c 3 state/*/manifest)" '1 0'
    kill "$follower"
    wait "$follower" || true
    cp state/*/manifest before
    quorumfs follow "$tree" "$etc" --plain --state state --once --reload false
    cmp before state/*/manifest
}

@test "a failed reload and a kill leave one whole revision, and new files get narrower modes too" {
    chmod 700 "$tree"
    follow --reload '! grep -q kill a || kill -9 $PPID; ! grep -q bad a'
    echo 1 >"$tree/new"
    tick
    same mode "$(stat -c %a "$etc/new")" 600
    echo bad >"$tree/a"
    wait_until 120 grep 'is refused' "$S/out"
    holds "$etc/a" '1\n'
    echo 2 >"$tree/a"
    tick
    tick
    echo kill >"$tree/a"
    wait_until 120 eval "! kill -0 $follower"
    same 'the record' "$(head -c 3 state/*/manifest)" '1 1'
    echo 2 >"$tree/a"
    quorumfs follow "$tree" "$etc" --plain --state state --once --reload 'cat a >../loaded'
    holds top/loaded '2\n'
}
