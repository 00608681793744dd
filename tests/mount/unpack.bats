# tree.tar takes what `tar x` takes, keeps names as they are, and does not hold up the mount.
load ../lib/harness
setup_file() {
    root_file || return
    # While this file is there, an archive pauses wherever it can.
    QUORUMFS_FAILPOINTS=txn.tar.pause=while:$QFS_ROOT/pause daemon_start
}
teardown_file() { unmount_file; }
setup() {
    enter_test
    Q=$MNT/.quorum
    X=$Q/txn/t
    t=${T#"$MNT/"}
    IN=$S/in/$t
    mkdir -p "$IN"
    : >"$QFS_ROOT/pause"
}
teardown() {
    rmdir "$X" 2>/dev/null || true
    leave_test
}

pack() { (cd "$S/in" && tar -c --format=posix --xattrs "$@"); }
odd() { python3 "$BATS_TEST_DIRNAME/archives.py" "$1" "$t"; }
xattr() { getfattr --absolute-names --only-values -n "$1" "$2"; }

takes() { # takes COMMAND...: commits the archive that it writes
    mkdir "$X"
    "$@" >"$X/tree.tar" || fail "$(cat "$X/status")"
    /bin/echo >"$X/commit" || fail "$(cat "$X/status")"
    rmdir "$X"
}

refuses() { # refuses REASON COMMAND...
    mkdir "$X"
    "${@:2}" >"$X/tree.tar" 2>/dev/null || true
    becomes status "failed tree.tar: $1" cat "$X/status"
    rmdir "$X"
}

@test "a hard link becomes a copy, with mode, time and xattrs" {
    local before
    mkdir "$IN/d"
    echo 1 >"$IN/d/f"
    chmod 640 "$IN/d/f"
    setfattr -n user.a -v 1 "$IN/d/f"
    setfattr -n user.b -v 2 "$IN/d/f"
    ln -s d/f "$IN/link"
    ln "$IN/d/f" "$IN/g"
    ln -P "$IN/link" "$IN/link2"
    takes pack "$t/d" "$t/d/f" "$t/g" "$t/link" "$t/link2"
    holds d/f '1\n'
    holds g '1\n'
    same "the copy" "$(stat -c '%a %y' g) $(xattr user.a g)$(xattr user.b g)" \
        "$(stat -c '%a %y' "$IN/g") 12"
    same "the second link" "$(readlink link2)" d/f
    before=$(rev)
    takes pack "$t/d" "$t/g"
    same "the revision after the same again" "$(rev)" "$before"
}

@test "a hard link gives nobody a copy of what he may not read" {
    local as=(setpriv --reuid 1234 --regid 1234 --clear-groups)
    mkdir -m 777 open
    (umask 077 && echo secret >secret)
    "${as[@]}" mkdir "$X"
    odd link-to-secret | "${as[@]}" dd of="$X/tree.tar" bs=64K status=none 2>/dev/null || true
    same status "$(cat "$X/status")" "failed tree.tar: \"$t/open/copy\": permission denied"
}

status_for_user() { # status_for_user NAME...: user 1234 unpacks these names of $IN, and commits
    local as=(setpriv --reuid 1234 --regid 1234 --clear-groups)
    "${as[@]}" mkdir "$X"
    if pack --no-recursion "${@/#/$t/}" | "${as[@]}" dd of="$X/tree.tar" bs=64K status=none 2>/dev/null; then
        "${as[@]}" tee "$X/commit" <<<'' >/dev/null
    fi
    sed "s,$t/,,; s/^committed.*/committed/" "$X/status"
    rmdir "$X"
}

@test "a user's archive makes no program that runs as another user or group" {
    chgrp 77 .
    chmod 2777 .
    echo old | tee written >emptied
    chown 1235 written emptied
    chmod 6777 written emptied
    echo new | tee "$IN/written" >"$IN/made"
    touch "$IN/emptied"
    chmod 2755 "$IN"/*
    same status "$(status_for_user written emptied made)" committed
    same rights "$(stat -c '%a %u:%g' written emptied made | xargs)" '777 1235:77 777 1235:77 755 1234:77'
}

@test "a user's archive is stopped by closed directories, and by another user's names in a sticky one" {
    chmod 1777 .
    mkdir -m 700 shut
    mkdir -m 755 listed
    mkdir -m 777 open shut/open
    install -m 644 -o 1235 /dev/null f
    ln -s open link
    mkdir -p "$IN"/{link,listed,shut/open}
    echo new | tee "$IN"/{link,listed,shut/open}/f >"$IN/f"
    for owner in 0 1234; do
        chown -h $owner link
        same "with a link of $owner" "$(status_for_user link/f)" committed
    done
    chown -h 1235 link
    for name in {link,listed,shut/open}/f; do
        same status "$(status_for_user "$name")" "failed tree.tar: \"$name\": permission denied"
    done
    same status "$(status_for_user f)" 'failed tree.tar: "f": operation not permitted'
}

@test "what is of another kind makes way, as for tar x" {
    local place
    mkdir "$S/disk" "$IN"/{was-file,was-link}
    echo 1 | tee "$IN"/{was-dir,was-link2,was-link/f} >/dev/null
    ln -s x "$IN/was-file2"
    for place in "$T" "$S/disk"; do
        mkdir "$place"/{was-dir,other}
        touch "$place"/{was-file,was-file2}
        ln -s other "$place/was-link"
        ln -s nowhere "$place/was-link2"
    done
    takes pack "$t"
    pack "$t" | tar -x -C "$S/disk" --strip-components 1
    diff -r --no-dereference "$T" "$S/disk"
}

@test "a link on the way is followed, unless it leads out or the archive has aimed it upwards" {
    mkdir -p a/real "$IN"/{a/up,out,far,loop,dangling}
    ln -s a/./real/ short
    ln -s ../short a/up
    ln -s /tmp out
    ln -s ../.. far
    ln -s loop loop
    ln -s nowhere dangling
    touch "$IN"/{a/up,out,far,loop,dangling}/f
    takes pack "$t/a/up/f"
    test -f a/real/f
    refuses "\"$t/out/f\": a link leads out of the tree" pack "$t/out/f"
    refuses "\"$t/far/f\": a link leads out of the tree" pack "$t/far/f"
    refuses "\"$t/loop/f\": too many levels of symbolic links" pack "$t/loop/f"
    refuses "\"$t/dangling/f\": no such name" pack "$t/dangling/f"
    ln -s .. "$IN/own"
    refuses "\"$t/own/f\": not a directory" pack --transform 's,out/f,own/f,' "$t/own" "$t/out/f"
}

@test "root's archive has its owners by name, and by number where the name is unknown" {
    touch "$IN"/{f,g}
    takes pack --owner=daemon:4242 --group=daemon:4243 "$t/f"
    takes pack --owner=nobody-has-this:4242 --group=nobody-has-this:4243 "$t/g"
    same owners "$(stat -c '%U %G' f) $(stat -c '%u %g' g)" 'daemon daemon 4242 4243'
    refuses "\"$t/f\" has an owner or a group that does not fit into 32 bits" odd large-uid
}

@test "names stay the bytes that they are, on the way in and out" {
    echo nfd >"$IN/"$'e\xcc\x81'
    echo nfc >"$IN/"$'\xc3\xa9'
    echo latin >"$IN/"$'\xe9'
    ln -s $'e\xcc\x81' "$IN/link"
    takes pack "$t"
    diff -r --no-dereference "$IN" "$T"
    tar -x -C "$S" <"$Q/tar/head/$t.tar"
    diff -r --no-dereference "$IN" "$S/$t"
}

@test "names of xattrs come as they are, from GNU tar and from bsdtar" {
    names() { getfattr --absolute-names -d "$1" | tail -n +2; }
    touch "$IN/f"
    setfattr -n 'user.p%41' -v 1 "$IN/f"
    setfattr -n 'user.a b' -v 2 "$IN/f"
    takes pack "$t/f"
    same "from GNU tar" "$(names f)" "$(names "$IN/f")"
    rm f
    takes bsdtar -cf - --format pax -C "$S/in" "$t/f"
    same "from bsdtar" "$(names f)" "$(names "$IN/f")"
}

@test "status and why stay one line, whatever an entry is called" {
    local reason="\"$t/a\\ncommitted 7\\x1b[2J\\\\\": neither a file, a directory nor a symbolic link"
    mkfifo "$IN/"$'a\ncommitted 7\e[2J\\'
    refuses "$reason" pack "$t"
    same why "$(cat "$Q/why")" "txn/tree.tar: $reason"
}

@test "a damaged header is refused, and a small compressed archive gets its hint" {
    refuses 'the archive is damaged: Ignoring malformed pax extended attribute' odd damaged
    refuses "this is not a tar archive; decompress a compressed one first,\
 as in: zcat conf.tgz > tree.tar" pack -z "$t"
}

@test "a program that gives its copy a mode and a time can copy to tree.tar" {
    echo 1 >"$IN/f"
    pack "$t/f" >"$S/a.tar"
    mkdir "$X"
    cp --preserve=mode,timestamps "$S/a.tar" "$X/tree.tar"
    /bin/echo >"$X/commit"
    holds f '1\n'
}

@test "too many xattrs are refused for that reason" {
    rm "$QFS_ROOT/pause"
    refuses "\"$t/f\": more extended attributes than a file may have, which is 4096 bytes in one\
 and 16384 in all" odd too-many-xattrs
}

@test "a directory that is repeated without end is refused" {
    rm "$QFS_ROOT/pause"
    refuses "\"$t/d\": more than a transaction may have, which is 16384 changes and 64 MiB" \
        odd repeated
}

# longest_hold: until its standard input ends, asks the mount again and again. Then says the most
# milliseconds of processor that the mount's loop has used during one request.
longest_hold() {
    python3 -c '
import os, select, sys
def used(): return int(open(f"/proc/{sys.argv[1]}/schedstat").read().split()[0])
most = 0
while not select.select([0], [], [], 0.001)[0]:
    before = used()
    os.statvfs(sys.argv[2])
    most = max(most, used() - before)
print(most // 1000000)' "$(daemon_pid)" "$MNT"
}

# bats test_tags=timed
@test "no archive holds the mount's loop for more than 50 ms" {
    local kind most
    rm "$QFS_ROOT/pause"
    for kind in many-xattrs many-xattrs deep deep; do # the second time it is all there
        odd $kind >"$S/a.tar"
        mkdir "$X"
        most=$({ cat "$S/a.tar" >"$X/tree.tar" && true; } | longest_hold)
        ((most <= 50)) || fail "$kind: $most ms"
        /bin/echo >"$X/commit"
        rmdir "$X"
    done
    same "xattrs" "$(getfattr -d 4 | grep -c ^user)" 1500
}
