#!/usr/bin/env bats
# follow --plain when an installation fails, and what it leaves in its state directory.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && tree=$M1/$T/nginx && mkdir etc; }
teardown() {
    findmnt -rno TARGET | grep "^$S/" | xargs -r umount
    leave_token_test
}

plain() { quorumfs follow --plain --once --state state "$tree" "$@"; }

# A mount point cannot be replaced. Unlike chattr +i, that works on each file system.
@test "a file that cannot be replaced costs no other file and no reload" {
    echo 1 | tee "$tree"/{a,m,z}
    plain etc
    echo edited >etc/m
    mount --bind etc/m etc/m
    echo 2 >"$tree/a"
    rm "$tree/z"
    for _ in 1 2; do
        fails_with "cannot write \"$S/etc/m\"" plain etc --reload "touch $S/reloaded"
        same files "$(cat etc/{a,m,z} | xargs)" '1 edited 1'
    done
    absent reloaded
    umount etc/m
    plain etc
    same files "$(cat etc/* | xargs)" '2 1 1'
}

@test "an original that cannot be replaced costs no reload" {
    echo mine >etc/conf
    mount --bind etc/conf etc/conf
    fails_with 'cannot write' plain etc --reload "touch $S/reloaded"
    absent reloaded
}

@test "the way back takes every step that it can, and reloads" {
    echo 1 | tee "$tree"/{a,m,z}
    plain etc
    echo 2 | tee "$tree"/{a,m,z}
    fails_with 'the reload failed' plain etc --reload "cat a z >$S/loaded; grep 1 a || ! mount --bind m m"
    holds loaded '1\n1\n'
}

@test "the long output of a check is cut between characters" {
    local pad wide=$'\xf0\x9f\x98\x80'
    for pad in '' x xx xxx; do
        printf %s "$pad" "$(printf "$wide%.0s" {1..5000})" "$pad" >said
        run plain etc --check "cat $S/said; false"
        same status "$status" 1
        [[ $output == *"$wide ... $wide"* ]]
        same "other bytes" "$(LC_ALL=C sed -E "s/($wide)+//g" <<<"$output" | LC_ALL=C tr -d '\n -~')" ''
    done
}

@test "a check that drops root reads the files by relative paths" {
    plain etc --check "setpriv --reuid 54321 --regid 54321 --clear-groups cat conf >$S/seen"
    holds seen '1\n'
}

# strace holds the new process before it has looked whether its parent lives. It lets go when it is killed.
# bats test_tags=slow
@test "the reload of a follower that has just been killed does not begin" {
    local tracer hook
    strace -fo trace -e prctl -e inject=prctl:delay_enter=600s \
        "$QUORUMFS" follow --plain --once --state state "$tree" etc --reload "touch $S/reloaded" 3>&- &
    tracer=$!
    wait_until 60 grep prctl trace
    hook=$(awk '/prctl/ { print $1; exit }' trace)
    kill -9 "$(pgrep -P "$tracer")"
    wait_until 60 grep 'killed by SIGKILL' trace
    kill -9 "$tracer"
    wait "$tracer" || true
    wait_until 60 eval "! process_runs $hook"
    absent reloaded
}

@test "an original keeps its setgid bit, and a file in the place of a directory is saved" {
    install -m 2755 /dev/null etc/conf
    fails_with 'the reload failed' plain etc --reload '! test -s conf'
    same mode "$(stat -c %a etc/conf)" 2755
    mkdir "$tree/d"
    plain etc
    rmdir etc/d
    echo mine >etc/d
    plain etc
    same saved "$(cat state/*/saved/*/d)" mine
}

@test "the copies of a removed directory go, but not its originals, nor those of an unmounted one" {
    mkdir disk mounted
    mount --bind disk mounted
    echo mine >etc/conf
    plain etc
    plain job/gone
    plain mounted/away
    umount mounted
    rm -r etc job
    plain next
    same copies "$(grep -rlx 1 state --include conf | cut -d- -f1 | sort | xargs)" 'state/away state/next'
    same saved "$(cat state/etc-*/saved/*/conf)" mine
    absent state/gone-*
}

# CI fails only the calls that change a name. The hunt fails all of them.
# bats test_tags=slow
@test "whichever system call of an installation fails, DIR has one whole revision" {
    local calls='/^(rename|unlink|mkdir)at2?$'
    ! in_hunt || calls=%file,%desc
    within 550 python3 -B "$BATS_TEST_DIRNAME/installs.py" "$tree" "$calls" 3>&-
}
