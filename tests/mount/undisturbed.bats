# A transaction or the end of a lease disturbs nothing that it has not changed, and leaves no stale
# name. The kernel keeps names with `reads = cached`, so that is where both can go wrong.
load ../lib/harness
setup_file() { mount_file --reads cached; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    Q=$MNT/.quorum
    t=${T#"$MNT/"}
    mounts=()
}
teardown() {
    local place
    cd /
    for place in "${mounts[@]}"; do umount -l "$place" || true; done
    exec 8<&-
    leave_test
}

mount_on() { # mount_on PLACE ARGUMENT...
    mount "${@:2}" "$1"
    mounts=("$1" "${mounts[@]}")
}

in_txn() { # in_txn TEXT: runs a piece of shell in a transaction's copy of $T, and commits
    mkdir "$Q/txn/t"
    (cd "$Q/txn/t/tree/$t" && eval "$1")
    /bin/echo >"$Q/txn/t/commit"
    rmdir "$Q/txn/t"
}

# Holds on to names of the tree in every way.
hold_names() {
    mkdir -p d/cache d/cwd lower "$S"/{up,overlay}
    echo open >d/open
    echo hidden >d/secret
    echo low >lower/f
    echo over >"$S/over"
    : >"$S/out"
    mount_on "$T/d/cache" -t tmpfs none
    echo cached >d/cache/f
    mount_on "$T/d/secret" --bind "$S/over"
    mount_on "$S/out" --bind d/open
    mount_on "$S/up" -t tmpfs none # an overlay cannot lie on another one, as in a container
    mkdir "$S/up/files" "$S/up/work"
    mount_on "$S/overlay" -t overlay none \
        -o "lowerdir=$T/lower,upperdir=$S/up/files,workdir=$S/up/work"
    holds "$S/overlay/f" 'low\n'
    exec 8<d/open
    cd d/cwd || return
}

all_is_held() {
    ls "$T/d/open" "$T/d/cwd" "$T/lower/f" >/dev/null # the kernel drops an invalid name at its use
    holds "$T/d/cache/f" 'cached\n'
    holds "$T/d/secret" 'over\n'
    holds "$S/overlay/f" 'low\n'
    same "the open file" "$(readlink /proc/self/fd/8)" "$T/d/open"
    same "the working directory" "$(readlink /proc/self/cwd)" "$T/d/cwd"
    ! grep "$t/d/open//deleted" /proc/self/mountinfo || fail "the bound file looks deleted"
}

@test "mounts, open files and working directories survive a transaction" {
    hold_names
    echo 1 | tee "$T/d/gone" "$T/d/from" >/dev/null
    stat "$T/d/gone" "$T/d/from" >/dev/null
    in_txn 'echo 1 >d/new; rm d/gone; mv d/from d/to'
    all_is_held
}

@test "a transaction that writes to a running program leaves it running, and the name has the new one" {
    local program
    cp /bin/sleep p
    ./p 1000 3>&- &
    program=$!
    wait_until 10 grep -q "$T/p" "/proc/$program/maps"
    in_txn 'cp /bin/echo p'
    same "the new program" "$(./p new)" new
    in_txn 'rm p'
    absent p
    kill "$program"
    wait "$program" || same status $? 143
}

@test "they survive a put through a lease, and the end of the lease" {
    hold_names
    mkdir "$Q/leases/l"
    echo 1 >"$Q/leases/l/keys/$t/d/key"
    all_is_held
    rmdir "$Q/leases/l"
    absent "$T/d/key"
    all_is_held
}

@test "they survive a transaction that would have moved them, and has a conflict" {
    hold_names
    mkdir "$Q/txn/t"
    mv "$Q/txn/t/tree/$t/d" "$Q/txn/t/tree/$t/e"
    echo 'exists nonesuch' >"$Q/txn/t/require"
    fails_with canceled /bin/sh -c "/bin/echo >$Q/txn/t/commit"
    rmdir "$Q/txn/t"
    all_is_held
}

# A name that the kernel does not keep costs a request at each use.
requests() { sed -n 's/^quorumfs_requests_total //p' "$Q/metrics"; }
is_kept() {
    local before between
    test -e "$1" || return 1
    before=$(requests)
    between=$(requests)
    for _ in {1..20}; do test -e "$1" || return 1; done
    (($(requests) - between < between - before + 10))
}

restart_with() { # restart_with FAILPOINTS
    daemon_stop && QUORUMFS_FAILPOINTS=$1 daemon_start --reads cached && cd "$T" || return
}

# Here the kernel keeps names for 20 s and the replayer is slow, so neither hides a stale name.
@test "the names that the kernel keeps of a lease's files are gone when the lease ends" {
    needs_failpoints
    mkdir "$Q/leases/l"
    echo 3600 >"$Q/leases/l/ttl"
    echo 1 | tee set put staged >/dev/null
    setfattr -n user.quorum.lease -v l set
    echo 2 >"$Q/leases/l/keys/$t/put"
    in_txn 'setfattr -n user.quorum.lease -v l staged'
    restart_with fs.keep.long=error,replayer.call=stall:300
    if [[ ${QFS_TEST_FAILPOINTS-} == *fs.call.forbidden* ]]; then # as under Yama
        ! is_kept set || fail "the kernel keeps a name, although the daemon needs each lookup"
    else
        for name in set put staged; do wait_until 5 is_kept $name; done
    fi
    rmdir "$Q/leases/l"
    for name in set put staged; do absent $name; done
    restart_with ''
}

@test "a transaction leaves no stale name, also where the replayer cannot tell of it" {
    mkdir -p covered/dir "$S/side"
    echo 1 | tee covered/{gone,from,replaced} covered/dir/f >/dev/null
    ln -s old covered/link
    mount_on "$S/side" --bind covered
    stat covered/{gone,from,replaced,link,dir/f} >/dev/null
    mount_on "$T/covered" -t tmpfs none # the replayer leaves alone what is behind a mount
    in_txn 'cd covered; rm gone; mv from to; mv dir moved; ln -sfn new link
            echo 22 >new; mv new replaced'
    for name in gone from dir; do absent "$S/side/$name"; done
    same "the link" "$(readlink "$S/side/link")" new
    same "the size" "$(stat -c %s "$S/side/replaced")" 3
    holds "$S/side/moved/f" '1\n'
    mountpoint -q covered
}
