# With the setting hard-links = copy, link(2) makes a copy: at once, and only of a name that is free.
load ../lib/harness
setup_file() { mount_file --hard-links copy; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    Q=$MNT/.quorum
    t=${T#"$MNT/"}
}
teardown() {
    exec 8>&-
    leave_test
}

facts() { stat -c '%F %a %u %g %y %s %h' "$1" && getfattr -d "$1" | tail -n +2; }

sample() {
    echo 1 >f
    chown 12:34 f
    chmod 640 f
    setfattr -n user.a -v 1 f
    touch -d 2020-02-02T02:02:02.5Z f
    ln -s f symlink
}

@test "a link is a copy of everything, made in one revision" {
    sample
    : >empty
    same setting "$(cat "$Q/config/hard-links")" copy
    expect_revisions 1 'ln f g'
    holds g '1\n'
    same facts "$(facts g)" "$(facts f)"
    ln empty empty2
    holds empty2 ''
    ln -P symlink symlink2
    same target "$(readlink symlink2)" f
    echo 2 >g
    holds f '1\n'
}

@test "it does not take a name that exists, nor the name .quorum" {
    echo 1 >f
    echo 2 >g
    fails_with 'File exists' ln f g
    holds g '2\n'
    fails_with 'File exists' ln -T f "$Q"
    fails_with 'not permitted' ln f "$Q/f"
    fails_with 'not permitted' ln "$Q/local/$t/f" h
}

@test "a file that is open for writing is refused, since the copy would miss what follows" {
    exec 8>f
    fails_with 'not permitted' ln f g
    exec 8>&-
    wait_until 5 ln f g # the kernel tells of the last close a moment later
}

@test "cp -a and mv bring a tree that has hard links" {
    mkdir "$S/d"
    echo 1 >"$S/d/f"
    ln "$S/d/f" "$S/d/g"
    cp -a "$S/d" copied
    mv "$S/d" moved
    same contents "$(cat {copied,moved}/{f,g} | paste -sd' ')" '1 1 1 1'
}

@test "it is a copy in a transaction, too" {
    local in=$Q/txn/t/tree/$t
    sample
    mkdir "$Q/txn/t"
    ln "$in/f" "$in/g"
    ln -P "$in/symlink" "$in/symlink2"
    /bin/echo >"$Q/txn/t/commit"
    rmdir "$Q/txn/t"
    holds g '1\n'
    same facts "$(facts g)" "$(facts f)"
    same target "$(readlink symlink2)" f
}

@test "a name that is taken after the kernel has found it free stays" {
    needs_failpoints
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.shared=error,fs.lookup.early=while:$S/late daemon_start --hard-links copy
    cd "$T"
    echo 1 >f
    echo 2 >g
    exec 8<f
    : >"$S/late" # a lookup misses every file
    fails_with 'File exists' ln -L /proc/self/fd/8 g
    rm "$S/late"
    holds g '2\n'
}

@test "a user's link cannot take the name of the directory of tokens" {
    local mode as=(setpriv --reuid 1234 --regid 1234 --clear-groups)
    mode=$(stat -c %a "$MNT")
    chmod 777 "$MNT" .
    install -o 1234 /dev/null f
    "${as[@]}" ln f g
    fails_with 'not permitted' "${as[@]}" ln f "$MNT/.quorum-parts"
    chmod "$mode" "$MNT"
}
