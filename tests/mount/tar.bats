# Archives: .quorum/tar/REV/PATH.tar, and tree.tar of a transaction.
load ../lib/harness
# Commits of many megabytes take long on a busy machine.
setup_file() { mount_file --timeout "$((30 * STRETCH))s"; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    Q=$MNT/.quorum
    t=${T#"$MNT/"}
    allow_log 'a write was refused'
}
teardown() {
    rmdir "$Q"/txn/* 2>/dev/null
    leave_test
}

sample() { # sample DIR: one of each
    mkdir -p "$1/sub/deep" "$1/empty"
    printf '1\n' >"$1/one"
    : >"$1/nothing"
    head -c 70000 /dev/urandom >"$1/sub/big"
    printf 'r\r\n' >"$1/sub/crlf"
    echo x >"$1/sub/grün und ' viel."
    ln -s ../one "$1/sub/link"
    ln -s "$(printf 'x%.0s' {1..150})" "$1/sub/long"
    echo n >"$1/$(printf 'n%.0s' {1..200})"
    chmod 640 "$1/one"
    chmod 750 "$1/sub"
    touch -d 2020-02-02T02:02:02Z "$1/one" "$1/sub/deep"
}
listing() { (cd "$1" && find . -printf '%p %y %m %s %TY-%Tm-%Td %TH:%TM:%.2TS %l\n' | sed -E 's/^(\S+ d \S+) .*/\1/' | sort); }

begin() { mkdir "$Q/txn/$1" && X=$Q/txn/$1; }
committed() {
    x "echo > $X/commit"
    same status "$(cat "$X/status")" "committed $(rev)"
}
refuses() { # refuses REASON COMMAND...: what it writes to tree.tar fails the transaction, which changes nothing
    local reason=$1 before=$(cat "$Q/hash")
    shift
    begin bad
    "$@" >"$X/tree.tar" 2>/dev/null || true
    becomes "status of $*" "failed tree.tar: $reason" cat "$X/status"
    ! /bin/echo >"$X/commit" 2>/dev/null || fail "it could be committed"
    same "state" "$(cat "$Q/hash")" "$before"
    rmdir "$X"
}

# ---- Out -----------------------------------------------------------------------------------------------------------------------------

@test "an archive has a directory with all that is in it" {
    sample d
    setfattr -n user.color -v red d/one
    mkdir "$S/out"
    tar -x --xattrs -C "$S/out" <"$Q/tar/head/$t/d.tar"
    diff -r --no-dereference d "$S/out/d"
    diff <(listing d) <(listing "$S/out/d")
    same xattr "$(getfattr --absolute-names --only-values -n user.color "$S/out/d/one")" red
    same "what tar says" "$(tar -t <"$Q/tar/head/$t/d.tar" 2>&1 >/dev/null)" ''
    tar -t <"$Q/tar/head.tar" | grep -q "^$t/d/sub/big$" || fail "the archive of the whole lacks it"
    [ -z "$(tar -t <"$Q/tar/head.tar" | grep -v "^[^./]")" ] || fail "names that do not begin with one of the tree"
}

@test "files at the limits of a plain tar header keep their names, owners and times" {
    local n
    mkdir d
    for n in 97 98 99 101; do echo $n >"d/$(printf 'n%.0s' $(seq $n))"; done
    for n in 262143 262144 4000000000; do echo $n >d/u$n && chown $n:1 d/u$n && echo $n >d/g$n && chown 1:$n d/g$n; done
    for n in -1 0 2147483646 2147483647 9000000000; do echo $n >d/t$n && touch -d @$n d/t$n; done
    tar x -C "$S" --warning=no-timestamp <"$Q/tar/head/$t/d.tar"
    diff -r d "$S/d"
    same facts "$(cd "$S" && stat -c '%n %u %g %Y' d/*)" "$(stat -c '%n %u %g %Y' d/*)"
}

@test "it is as of a revision, a time, or now" {
    local r when
    mkdir d; echo 1 >d/f
    r=$(rev) when=$(date -u +%Y-%m-%dT%H:%M:%SZ -d '+1 second')
    wait_until 5 eval '[ "$(date -u +%s)" -gt "$(date -u +%s -d "$when")" ]'
    echo 2 >d/f; echo 3 >d/g
    same "revision" "$(tar -xO <"$Q/tar/$r/$t/d.tar")" 1
    same "time" "$(tar -xO <"$Q/tar/$when/$t/d.tar")" 1
    same "head-1" "$(tar -xO <"$Q/tar/head-1/$t/d.tar")" 2
    same "now" "$(tar -xO <"$Q/tar/head/$t/d.tar" | paste -sd' ')" '2 3'
    cmp "$Q/tar/$r/$t/d.tar" "$Q/tar/$r/$t/d.tar"
    rm -r d
    fails_with 'No such file' cat "$Q/tar/head/$t/d.tar"
    same "after its end" "$(tar -xO <"$Q/tar/$r/$t/d.tar")" 1
    fails_with 'Numerical result out of range' cat "$Q/tar/$(($(rev) + 1000)).tar"
    fails_with 'No such file' cat "$Q/tar/0.tar"
    fails_with 'Read-only file system' x "echo > $Q/tar/head/$t.tar"
}

@test "X.tar is the archive of X, a file's or a link's, too, and a directory may be called x.tar" {
    mkdir -p x.tar/y; echo 1 >x.tar/f; ln -s f l; echo 2 >f
    same file "$(tar -t <"$Q/tar/head/$t/f.tar")" f
    same link "$(tar -tv <"$Q/tar/head/$t/l.tar" | sed 's/.* l/l/')" 'l -> f'
    same "x.tar" "$(tar -t <"$Q/tar/head/$t/x.tar.tar" | paste -sd' ')" 'x.tar/ x.tar/f x.tar/y/'
    same "below x.tar" "$(tar -t <"$Q/tar/head/$t/x.tar/y.tar")" y/
    same "lists" "$(ls -A "$Q/tar" "$Q/tar/head" "$Q/tar/head/$t" | grep -v ':$' | grep .)" ''
    fails_with 'No such file' ls "$Q/tar/head/$t/f"
    fails_with 'No such file' ls "$Q/tar/head/$t/none.tar"
}

@test "programs that look at the size first copy all of it" {
    sample d
    cat "$Q/tar/head/$t/d.tar" >"$S/cat.tar"
    cp "$Q/tar/head/$t/d.tar" "$S/cp.tar"
    install "$Q/tar/head/$t/d.tar" "$S/install.tar"
    dd if="$Q/tar/head/$t/d.tar" of="$S/dd.tar" bs=7000 status=none
    python3 -c 'import shutil, sys; shutil.copyfile(*sys.argv[1:])' "$Q/tar/head/$t/d.tar" "$S/python.tar"
    tar -c -C "$Q/tar/head/$t" d.tar | tar -xO >"$S/tar.tar"
    local how
    for how in cp install dd python; do cmp "$S/cat.tar" "$S/$how.tar" || fail "$how"; done
    tar -d -C "$T" <"$S/cat.tar"
}

@test "what the caller may not read refuses the whole archive, and why says which" {
    mkdir -m 755 d d/s; echo 1 >d/ok; echo 2 >d/s/secret; chmod 600 d/s/secret; chmod 755 "$T"
    fails_with 'Permission denied' setpriv --reuid 1234 --regid 1234 --clear-groups cat "$Q/tar/head/$t/d.tar"
    same why "$(setpriv --reuid 1234 --regid 1234 --clear-groups cat "$Q/why")" "tar: you may not read \"$t/d/s/secret\": the archive would lack it"
    chmod 640 d/s/secret; chgrp 77 d/s/secret
    same "by a group" "$(setpriv --reuid 1234 --regid 1234 --groups 77 cat "$Q/tar/head/$t/d.tar" | tar -xO | paste -sd' ')" '1 2'
    chmod 700 d
    fails_with 'Permission denied' setpriv --reuid 1234 --regid 1234 --clear-groups cat "$Q/tar/head/$t/d/ok.tar"
}

@test "an archive is one revision, while transactions go on" {
    local i
    mkdir d
    (
        trap 'exit 0' TERM
        for ((i = 1; ; i++)); do
            mkdir "$Q/txn/w" && echo $i >"$Q/txn/w/tree/$t/d/a" && echo $i >"$Q/txn/w/tree/$t/d/b" && echo >"$Q/txn/w/commit"
            rmdir "$Q/txn/w"
        done
    ) 3>&- &
    local writer=$!
    wait_until 5 test -e d/b
    for i in {1..60}; do
        set -- $(tar -xO <"$Q/tar/head/$t/d.tar")
        [ $# = 2 ] && [ "$1" = "$2" ] || { kill $writer; fail "round $i: $*"; return 1; }
    done
    kill $writer
    wait $writer || true
    [ ! -e "$Q/txn/w" ] || rmdir "$Q/txn/w"
}

# ---- In ------------------------------------------------------------------------------------------------------------------------------

@test "an archive that is written to tree.tar is staged, and committed in one revision" {
    local before
    mkdir -p "$S/in/$t"
    sample "$S/in/$t/d"
    before=$(rev)
    begin a
    tar -c -C "$S/in" "$t/d" >"$X/tree.tar"
    absent d
    diff -r --no-dereference "$S/in/$t/d" "$X/tree/$t/d"
    committed
    same "revisions taken" "$(($(rev) - before))" 1
    diff -r --no-dereference "$S/in/$t/d" d
    diff <(listing "$S/in/$t/d") <(listing d)
    diff <(tar -t <"$Q/tar/head/$t/d.tar" | sort) <(tar -c -C "$S/in/$t" d | tar -t | sort)
}

@test "what is there stays: versions of what is the same, inodes of what changes, and what the archive does not have" {
    local ino r
    sample d
    echo mine >d/mine
    mkdir "$S/in"; cp -a d "$S/in/"; rm "$S/in/d/mine"; echo 2 >"$S/in/d/one"; chmod 600 "$S/in/d/sub/crlf"
    ln -sfn elsewhere "$S/in/d/sub/link"
    ino=$(stat -c %i d/one) r=$(rev)
    begin a
    tar -c -C "$S/in" --transform "flags=r;s,^,$t/," d >"$X/tree.tar"
    committed
    holds d/one '2\n'
    holds d/mine 'mine\n'
    same "inode" "$(stat -c %i d/one)" "$ino"
    same "mode" "$(stat -c %a d/sub/crlf)" 600
    same "link" "$(readlink d/sub/link)" elsewhere
    changes() { events_of "$Q/since/$r/$t/.events" | cut -f2,3 | tr '\t' ' ' | sed "s, $t/, ," | sort | paste -sd,; }
    becomes "changes" 'attrib d/sub/crlf,attrib d/sub/link,delete d/sub/link,put d/one,symlink d/sub/link' changes
}

@test "archives of other programs and formats" {
    local how
    mkdir -p "$S/in/$t/d"
    echo 1 >"$S/in/$t/d/f"; printf latin >"$S/in/$t/d/$(printf 'gr\xfcn')"; echo l >"$S/in/$t/d/$(printf 'l%.0s' {1..180})"
    truncate -s 300000 "$S/in/$t/d/sparse"; printf end >>"$S/in/$t/d/sparse"
    for how in "--format=gnu" "--format=posix" "--format=gnu -S" "--format=posix -S" "--format=gnu -b 1" "--format=posix -b 300" "--no-recursion"; do
        begin a
        if [ "$how" = --no-recursion ]; then # names of files only: directories on the way are made
            (cd "$S/in" && find "$t/d" -type f -print0 | tar -c --no-recursion --null -T -) >"$X/tree.tar"
        else
            tar -c $how -C "$S/in" "./$t/d" >"$X/tree.tar"
        fi
        committed
        diff -r "$S/in/$t/d" d || fail "$how"
        rm -r d; rmdir "$X"
    done
    git init -q "$S/repo"; (cd "$S/repo" && echo 1 >f && mkdir s && echo 2 >s/g && git add . && git -c user.name=n -c user.email=e commit -qm m)
    begin a
    git -C "$S/repo" archive --prefix="$t/g/" HEAD >"$X/tree.tar"
    committed
    diff -r -x .git "$S/repo" g
    rmdir "$X"
    begin a
    python3 -c '
import io, sys, tarfile
with tarfile.open(fileobj=sys.stdout.buffer, mode="w|", format=tarfile.PAX_FORMAT) as t:
    i = tarfile.TarInfo(sys.argv[1] + "/python"); i.size = 3; t.addfile(i, io.BytesIO(b"py\n"))' "$t" >"$X/tree.tar"
    committed
    holds python 'py\n'
}

@test "what cannot be taken fails the transaction, and status names it" {
    local f="$S/in/$t"
    mkdir -p "$f"; echo 1 >"$f/one"; mkfifo "$f/fifo"; mkdir -p there/full; head -c 20000 /dev/urandom >"$f/big"
    refuses "\"$t/fifo\": neither a file, a directory nor a symbolic link" tar -c -C "$S/in" "$t/fifo"
    refuses "\"$t/there\": a directory that is not empty has that name" tar -c -C "$S/in" --transform "s,one,there," "$t/one"
    refuses '"../x" leads out of the tree' tar -c -P -C "$S/in" --transform "s,.*one,../x," "$t/one"
    refuses '"/x" leads out of the tree' tar -c -P -C "$S/in" --transform "s,.*one,/x," "$t/one"
    refuses '".quorum/x": operation not permitted' tar -c -C "$S/in" --transform "s,.*one,.quorum/x," "$t/one"
    refuses 'this is not a tar archive; decompress a compressed one first, as in: zcat conf.tgz > tree.tar' tar -cz -C "$S/in" "$t"
    refuses 'it was closed before the end of the archive' head -c 15000 <(tar -c -C "$S/in" "$t/big")
    refuses 'this is not a tar archive, or only its beginning' echo hello
    refuses 'a header is damaged, or one more archive follows: open tree.tar again for each archive' \
        bash -c 'for b in 1 20; do tar -c -b $b -C "$1" "$2/one"; tar -c -C "$1" "$2/big"; done' - "$S/in" "$t"
    refuses 'a header is damaged, or one more archive follows: open tree.tar again for each archive' \
        cat <(tar -c -b 1 -C "$S/in" "$t/one"; tar -c -C "$S/in" "$t/one")
    tar -cf "$S/zeroed" -C "$S/in" "$t/one" "$t/big" "$t/one"
    dd if=/dev/zero of="$S/zeroed" bs=512 seek=2 count=1 conv=notrunc status=none
    refuses 'the archive is damaged: a header has become zeros' cat "$S/zeroed"
    tar -cf "$S/zeroed" -C "$S/in" "$t/one" "$t/big" # no other header follows this one
    dd if=/dev/zero of="$S/zeroed" bs=512 seek=2 count=1 conv=notrunc status=none
    refuses 'the archive is damaged: a header has become zeros' cat "$S/zeroed"
    truncate -s 3M "$f/large"
    refuses "\"$t/large\": larger than max-value" tar -c -C "$S/in" "$t/large"
    refuses 'nothing was written to it' false # its directory may have been emptied for what should have come
    begin a
    exec 7>"$X/tree.tar"
    fails_with 'Device or resource busy' x "echo > $X/tree.tar"
    head -c 15000 <(tar -c -C "$S/in" "$t/big") >&7
    fails_with 'Device or resource busy' x "echo > $X/commit"
    exec 7>&-
    becomes status 'failed tree.tar: it was closed before the end of the archive' cat "$X/status"
}

# bats test_tags=slow
@test "a tar that is killed publishes nothing" {
    local pid i
    mkdir -p "$S/in/$t"; for i in {1..300}; do head -c 9000 /dev/urandom >"$S/in/$t/$i"; done
    for i in 1 2 3 5 8; do
        begin "k$i"
        (cd "$S/in" && : >"$S/opened$i" && exec tar -c "$t") 3>&- >"$X/tree.tar" &
        pid=$!
        wait_until 5 test -e "$S/opened$i" # until then the transaction is an empty one, which can be committed
        kill -9 $pid 2>/dev/null || true
        wait $pid 2>/dev/null || true
        if x "echo > $X/commit" 2>/dev/null; then # it was complete
            same files "$(ls | wc -l)" 300
        else
            same files "$(ls | wc -l)" 0
        fi
        rm -f ./*
    done
}

@test "who is not root can do what he could do in tree/, and no more" {
    local f="$S/in/$t" as="setpriv --reuid 1234 --regid 1234 --clear-groups"
    mkdir -p "$f/open" "$f/shut"; echo 1 >"$f/open/f"; echo 1 >"$f/shut/f"; chmod 4755 "$f/open/f"; chmod 755 "$T" "$S" "$S/in" "$f"
    mkdir -m 777 open; mkdir -m 755 shut; echo 0 >shut/f; echo 0 >open/his; chmod 666 open/his
    $as mkdir "$Q/txn/u"; X=$Q/txn/u
    tar -c -C "$S/in" "$t/open" | $as bash -c "cat >$X/tree.tar"
    $as bash -c "/bin/echo >$X/commit"
    same "owner and mode" "$(stat -c '%u %g %a' open/f)" '1234 1234 4755'
    for f in "$t/shut" "$t/open/his/x"; do
        $as rmdir "$X"; $as mkdir "$X"
        mkdir -p "$S/in2/$f"; echo 1 >"$S/in2/$f/f"
        ! tar -c -C "$S/in2" "$f/f" | $as bash -c "cat >$X/tree.tar" 2>/dev/null || fail "$f was taken"
    done
    holds shut/f '0\n'
    mkdir -p "$S/in3/$t/open"; echo hers >"$S/in3/$t/open/his"; chmod 644 "$S/in3/$t/open/his" # txn.bats has a private one
    $as rmdir "$X"; $as mkdir "$X"
    tar -c -C "$S/in3" "$t/open/his" | $as bash -c "cat >$X/tree.tar"
    $as bash -c "/bin/echo >$X/commit"
    same "a file of root that anybody may write" "$(cat open/his) $(stat -c '%u %a' open/his)" 'hers 0 666'
}

@test "who publishes again what he has changes nothing, also when he may not write it" {
    local as="setpriv --reuid 1234 --regid 1234 --groups 1234,77" before
    chmod 777 "$T"; chmod 755 "$S"
    mkdir -m 777 "$S/src"
    $as bash -c "cd '$S/src' && echo 1 >object && chmod 444 object && echo 2 >f && mkdir sub && chgrp 77 sub && chmod 2775 sub && echo 3 >sub/f && chmod 4755 sub/f"
    $as "$QUORUMFS" publish "$S/src" p
    same modes "$(cd p && stat -c '%n %a %u %g' object sub sub/f | paste -sd,)" 'object 444 1234 1234,sub 2775 1234 1234,sub/f 4755 1234 1234'
    before=$(rev)
    $as "$QUORUMFS" publish "$S/src" p
    same "events" "$(events_of "$Q/since/$before/$t/.events")" ''
    $as bash -c "cd '$S/src' && rm -f object && echo new >object && chmod 444 object"
    $as "$QUORUMFS" publish "$S/src" p
    holds p/object 'new\n'
    mkdir -m 755 rootdir # another's directory gets no attributes
    mkdir -p "$S/x/$t/rootdir"; setfattr -n user.evil -v yes "$S/x/$t/rootdir"
    $as mkdir "$Q/txn/u"
    ! tar -c --xattrs -C "$S/x" "$t/rootdir" | $as bash -c "cat >$Q/txn/u/tree.tar" 2>/dev/null || fail "taken"
    same status "$(cat "$Q/txn/u/status")" "failed tree.tar: \"$t/rootdir\": permission denied"
}

@test "owners, times and attributes come with root's archive, whatever its order" {
    mkdir -p "$S/in/$t/d"; echo 1 >"$S/in/$t/d/f"; ln -s f "$S/in/$t/d/l"
    touch -h -d 2001-01-01T00:00:00Z "$S/in/$t/d/f" "$S/in/$t/d/l" "$S/in/$t/d"
    setfattr -n user.a=b -v 1 "$S/in/$t/d/f"
    setfattr -n trusted.x -v 1 "$S/in/$t/d/f" 2>/dev/null || true # left out: there are user.* only
    begin a
    (cd "$S/in" && tar -c --xattrs --xattrs-include='*' --owner=1234 --group=77 --no-recursion "$t/d/f" "$t/d/l" "$t/d") >"$X/tree.tar"
    committed
    same "owners and years" "$(stat -c '%n %u %g %y' d d/f d/l | cut -c1-18 | cut -d- -f1 | paste -sd,)" "$(printf 'd 1234 77 2001,d/f 1234 77 2001,d/l 1234 77 2001')"
    same attribute "$(getfattr --only-values -n user.a=b d/f)" 1
    rmdir "$X"; begin a
    tar -c -g "$S/snar" -C "$S/in" "$t/d" >"$X/tree.tar" # GNU tar's incremental archives have the names in a directory as its content
    committed
    rmdir "$X"; begin a
    python3 -c 'import sys, tarfile; t = tarfile.open(sys.argv[1], "w"); t.add(sys.argv[2], sys.argv[3]); t.close()' "$X/tree.tar" "$S/in/$t/d/f" "$t/python"
    committed
    holds python '1\n'
    mkdir -m 2775 group; chgrp 77 group; mkdir -p "$S/in/$t/group/way"; echo 1 >"$S/in/$t/group/way/f"
    rmdir "$X"; begin a
    tar -c -C "$S/in" "$t/group/way/f" >"$X/tree.tar"
    committed
    same "group and mode of a directory on the way" "$(stat -c '%g %a' group/way)" '77 2755'
}

# bats test_tags=slow
@test "more than a transaction may have is told with its limits" {
    begin a
    python3 -c '
import io, sys, tarfile
t = tarfile.open(fileobj=sys.stdout.buffer, mode="w|")
for i in range(17000): t.addfile(tarfile.TarInfo("%s/many/%d" % (sys.argv[1], i)))
t.close()' "$t" >"$X/tree.tar" 2>/dev/null || true
    same status "$(cat "$X/status")" "failed tree.tar: \"$t/many/16383\": more than a transaction may have, which is 16384 changes and 64 MiB"
}

# bats test_tags=slow
@test "more files than there are inode numbers in stock" {
    mkdir -p "$S/in/$t"
    python3 -c '
import os, sys
for d in range(90):
    os.mkdir("%s/%d" % (sys.argv[1], d))
    for f in range(100): open("%s/%d/%d" % (sys.argv[1], d, f), "w").write("%d\n" % f)' "$S/in/$t"
    begin a
    within 30 tar -c -C "$S/in" "$t" >"$X/tree.tar"
    committed
    same files "$(tar -t <"$Q/tar/head/$t.tar" | grep -vc '/$')" 9000
}
