#!/usr/bin/env bats
# A write through leases/NAME/keys is for the name: a service registers while its old lease ends.
load ../lib/harness
setup_file() { may_stop_timed_commits && mount_file; }
teardown_file() { unmount_file; }
teardown() { leave_test; }

setup() {
    enter_test
    OLD=$MNT/.quorum/leases/old$BATS_TEST_NUMBER NEW=$MNT/.quorum/leases/new$BATS_TEST_NUMBER
    KEY=keys/${T##*/}/f
    mkdir "$OLD" "$NEW"
    echo 1h | tee "$OLD/ttl" >"$NEW/ttl"
    echo 'the old value' >"$OLD/$KEY"
    actor_start A setsid
}

is_registered() { holds f "$1" && holds "$NEW/$KEY" "$1" && same lease "$(fact f lease)" "${NEW##*/}"; }

@test "a new content creates the key again, with the rights that it had" {
    chown 1000:1001 f
    chmod 640 f
    A open 3 "$NEW/$KEY" wct
    A write 3 v
    rmdir "$OLD"
    A write 3 2
    A close 3
    is_registered v2
    same rights "$(stat -c '%a %u %g' f)" '640 1000 1001'
    rmdir "$NEW"
    absent f
}

@test "so does an empty content for an empty key" {
    : >f
    A open 3 "$NEW/$KEY" wct
    rmdir "$OLD"
    A close 3
    is_registered ''
}

@test "the descriptor goes on with the new file, and can create it a second time" {
    echo mine >"$NEW/$KEY"
    A open 3 "$NEW/$KEY" wt
    rm f
    A write 3 one
    A fsync 3
    A write 3 +two
    A fsync 3
    is_registered one+two
    rm f
    A fchmod 3 0600
    A ftruncate 3 0
    A pwrite 3 0 three
    A close 3
    is_registered three
    same mode "$(stat -c %a f)" 600
}

@test "a new content goes to the file that has taken the name" {
    A open 3 "$NEW/$KEY" wct
    A write 3 v2
    echo 'saved by an editor' >t
    mv t f
    A close 3
    is_registered v2
}

@test "a file that was only renamed gets the content under its new name" {
    A open 3 "$NEW/$KEY" wct
    A write 3 v2
    mv f g
    A close 3
    holds g v2
    absent f
}

@test "any other commit fails, and so does a later write, whose error a shell sees" {
    no_timed_commits
    allow_log 'commit of .* failed'
    A open 3 "$NEW/$KEY" wca
    A write 3 more
    rmdir "$OLD"
    A fails ESTALE write 3 more
    A fails ESTALE close 3
    absent f
}

@test "nothing is created when the new lease or the directory is gone too" {
    allow_log 'commit of .* failed'
    mkdir d
    echo old >d/f
    A open 3 "$NEW/$KEY" wct
    A open 4 "$NEW/${KEY%f}d/f" wct
    rm -r d f
    A fails ENOENT close 4
    rmdir "$NEW"
    A fails ESTALE close 3
    same names "$(ls)" ''
}

@test "a user creates the key again only where that user may create files" {
    allow_log 'commit of .* failed'
    rmdir "$NEW"
    QFS_TEST_UID=65534 x "mkdir $NEW && echo 1h >$NEW/ttl"
    chmod 777 .
    chmod 662 f
    actor_start B as 65534
    B open 3 "$NEW/$KEY" wct
    rmdir "$OLD"
    B close 3
    same rights "$(stat -c '%a %u %g' f)" '622 65534 65534'
    B open 3 "$NEW/$KEY" wct
    B write 3 v3
    rm f
    chmod 755 .
    B fails EACCES close 3
    absent f
}

@test "writers that race with the end of the old lease and with each other leave the key" {
    local pids
    for _ in $(seq "$(rounds_of 20 300)"); do
        rmdir "$OLD" &
        pids=($!)
        setsid -w bash -c "/bin/echo v2 >$NEW/$KEY" &
        pids+=($!)
        /bin/echo v2 >"$NEW/$KEY"
        wait "${pids[0]}"
        wait "${pids[1]}"
        is_registered 'v2\n'
        mkdir "$OLD"
        echo v1 >"$OLD/$KEY"
    done
}

@test "why names what works when cp or mv is refused" {
    echo v2 | tee t >"$S/t"
    for command in "cp t" "mv t" "mv $S/t"; do
        allow_log 'a write was refused'
        fails_with Invalid x "echo nonsense >$NEW/ttl" # this replaces the last reason
        fails_with 'File exists' x "$command $NEW/$KEY"
        grep -F 'cat FILE > keys/PATH' "$MNT/.quorum/why"
    done
    cat t >"$NEW/$KEY"
    is_registered 'v2\n'
}
