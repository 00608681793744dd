#!/usr/bin/env bats
# follow --plain in a directory that has other files.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && tree=$M1/$T/nginx && mkdir etc && echo mine >etc/conf && echo other >etc/other; }
teardown() { ! mountpoint -q "$S/small" || umount "$S/small"; leave_token_test; }

plain() { quorumfs follow --plain --once --state state "$@"; }
files() { (cd "${1:-etc}" && grep -rs '' . | sort | xargs); }

@test "a state directory that cannot be made names the first cause" {
    mkdir small && mount -t tmpfs -o ro tmpfs small
    fails_with 'Read-only file system' plain "$tree" etc --state small/a/b
}

@test "random trees end as rsync leaves them, also after kills" {
    within 800 python3 -B "$BATS_TEST_DIRNAME/plain.py" "$tree" "$(rounds_of 12 300)" 3>&-
}

@test "a file that was there is saved, and comes back if the reload fails" {
    echo new >"$tree/new" && chmod 640 etc/conf
    fails_with 'the reload failed' plain "$tree" etc --reload 'grep mine conf'
    same files "$(files) $(stat -c %a etc/conf)" './conf:mine ./other:other 640'
    plain "$tree" etc
    same saved "$(sort -u state/*/saved/*/conf)" mine
    rm "$tree/conf" && echo bad >"$tree/other"
    fails_with 'the reload failed' plain "$tree" etc --reload '! grep bad other'
    same files "$(files)" './conf:1 ./new:new ./other:other'
}

@test "an original comes back with its ACL" {
    # user::rw- user:1:r-- group::--- mask::r-- other::---
    local acl=0x0200000001000600ffffffff020004000100000004000000ffffffff10000400ffffffff20000000ffffffff
    setfattr -n system.posix_acl_access -v $acl etc/conf || skip "this file system has no ACLs"
    fails_with 'the reload failed' plain "$tree" etc --reload 'grep mine conf'
    same original "$(cat etc/conf) $(stat -c %a etc/conf)" 'mine 640'
    getfattr -e hex -n system.posix_acl_access etc/conf | grep "=$acl"
}

@test "a local file that began as a copy of a delivered one comes back" {
    plain "$tree" etc
    cp -a etc/conf etc/local && echo mine >etc/local
    echo theirs >theirs && quorumfs publish theirs "$tree/local" && plain "$tree" etc
    quorumfs rollback "$tree" && plain "$tree" etc
    holds etc/local 'mine\n'
}

@test "a local file comes back also if its whole directory began as a copy of a delivered one" {
    plain "$tree" etc
    local empty
    rm "$tree/conf" && empty=$(<"$M1/.quorum/revision") && echo 1 >"$tree/conf"
    cp -a etc site && echo mine >site/conf
    plain "$tree" site
    quorumfs rollback "$tree" "$empty" && plain "$tree" site
    holds site/conf 'mine\n'
}

@test "a revision that is tried again saves an original again only if that has changed" {
    local content
    for content in mine mine newer newer; do
        echo "$content" >etc/conf
        fails_with 'the reload failed' plain "$tree" etc --reload false
        holds etc/conf "$content\n"
    done
    same saved "$(cat state/*/saved/*/conf | xargs)" 'mine newer'
}

@test "an undone change leaves the machine's own files, and a refused first revision leaves nothing" {
    fails_with 'the reload failed' plain "$M1/$T/db" etc --reload '! test -e password'
    local before
    mv "$tree/conf" "$tree/moved" && before=$(<"$M1/.quorum/revision") && echo 1 >"$tree/conf"
    echo same | tee etc/adopted >"$tree/adopted"
    plain "$tree" etc
    quorumfs rollback "$tree" "$before" && plain "$tree" etc
    same files "$(files)" './conf:mine ./moved:1 ./other:other'
}

@test "two tokens fill one directory, and the directory of a single file keeps its mode" {
    local name
    for name in nginx db; do
        quorumfs token create "$name$T" --read "$T/$name" -o "$name" --mount "$M1"
        plain . both --token-file "$name"
    done
    same files "$(files "both/$T")" './db/password:hunter2 ./nginx/conf:1'
    plain "$tree/conf" new/ && chmod 700 new && plain "$tree/conf" new/
    same mode "$(stat -c %a new)" 700
}

@test "a local edit is replaced, what the reload has done stays, and a lost state deletes nothing" {
    local reload="chown 9 conf; echo x >>$S/reloads"
    plain "$tree" etc --reload "$reload" && plain "$tree" etc --reload "$reload"
    holds reloads 'x\n'
    echo edited >etc/conf && plain "$tree" etc --reload "$reload"
    holds reloads 'x\nx\n'
    rm -r state && mv "$tree/conf" "$tree/moved" && plain "$tree" etc
    same files "$(files)" './conf:1 ./moved:1 ./other:other'
}

@test "after a lost state, removing a file from the tree does not bring back an older revision of it" {
    setfattr -n user.probe . || skip "TMPDIR has no extended attributes"
    plain "$tree" etc
    rm -r state && echo 2 >"$tree/conf"
    fails_with 'the reload failed' plain "$tree" etc --reload 'grep 1 conf'
    holds etc/conf '1\n'
    plain "$tree" etc
    mv "$tree/conf" "$tree/moved" && plain "$tree" etc
    same files "$(files)" './moved:2 ./other:other'
}

@test "after a lost state, a follower without root does not bring back an older read-only file" {
    setfattr -n user.probe . || skip "TMPDIR has no extended attributes"
    make_token --read "$T/nginx"
    plain() { stranger follow --plain --once --state state --mode 400 --token-file line "$T/nginx" own; }
    plain
    rm -r state && echo 2 >"$tree/conf" && plain
    mv "$tree/conf" "$tree/moved" && plain
    same files "$(files own) $(stat -c %a own/moved)" './moved:2 400'
}

@test "PATH may be one file, and two followers share a directory but no name" {
    plain "$tree/conf" etc/hosts --check 'grep 1 hosts' && plain "$tree/conf" etc && plain "$M1/$T/db" etc
    echo 2 >"$tree/conf" && plain "$tree/conf" etc/hosts
    echo 3 >"$M1/$T/db/hosts"
    fails_with 'belongs to another follower' plain "$M1/$T/db" etc
    same files "$(files)" './conf:1 ./hosts:2 ./other:other ./password:hunter2'
}

@test "two followers of one directory each have their own report" {
    local name
    for name in nginx db; do
        "$QUORUMFS" follow --plain --state state "$M1/$T/$name" etc --check '! test -e password' &>>out 3>&- &
        jobs+=("$!")
    done
    rollout_says '1 runs it, 1 refused'
}

@test "it writes through no link, and opens no closed directory" {
    mkdir outside "$tree/d" && echo secret >"$tree/d/f" && chmod 700 "$tree/d"
    ln -s ../outside etc/d && ln -sf ../outside/conf etc/conf
    fails_with 'is in the way' plain "$tree" etc
    rm etc/d && mkdir etc/d && plain "$tree" etc
    same modes "$(stat -c %a etc/d etc/d/f etc/conf | xargs)" '755 600 644'
    mv etc/d/f outside && rmdir etc/d && ln -s ../outside etc/d && rm -r "$tree/d" && plain "$tree" etc
    same outside "$(files outside)" './f:secret'
}

@test "who may not write the files by --mode may not write their directories either" {
    mkdir -m 777 "$tree/d"
    plain "$tree" etc --mode 644 && plain "$tree" team --mode 660
    same modes "$(stat -c %a {etc,team}/d | xargs)" '755 775'
}

@test "a link of another user leads it only to a directory of that user" {
    install -d -o 7 home home/own && ln -s ../etc home/conf && ln -s own home/current && chown -h 7 home/*
    ln -s home/conf of-root
    fails_with 'home/conf" belongs to another user' plain "$tree" home/conf
    fails_with 'home/conf" belongs to another user' plain "$tree" of-root/new
    fails_with 'home/conf" belongs to another user' plain "$tree/conf" home/conf/conf
    plain "$tree" home/current && holds home/own/conf '1\n'
    fails_with 'Not a directory' plain "$tree" home/own/etc --check "mv $S/home/own $S/home/old && ln -s .. $S/home/own"
    same files "$(files)" './conf:mine ./other:other'
}

@test "with another --state it says where its state is, and goes on from there" {
    plain "$tree" etc
    fails_with "had its state in \"$S/state/etc-" quorumfs follow --plain --once --state new "$tree" etc
    rm -r new/etc-* && mv state/etc-* new && mv "$tree/conf" "$tree/moved"
    quorumfs follow --plain --once --state new "$tree" etc
    same files "$(files)" './moved:1 ./other:other'
}

@test "on a full disk the old files stay" {
    mkdir small && mount -t tmpfs -o size=256k none small && plain "$tree" small
    echo 2 >"$tree/conf" && head -c 500K /dev/zero >"$tree/large"
    fails_with 'No space left' plain "$tree" small
    same left "$(ls -A small) $(cat small/conf)" 'conf 1'
    rm "$tree/large" && plain "$tree" small
    holds small/conf '2\n'
}

@test "on a full disk an original that was not replaced stays untouched" {
    local before
    mkdir small && mount -t tmpfs -o size=256k none small && echo mine >small/conf
    before=$(stat -c '%i %y' small/conf)
    head -c 500K /dev/zero >"$tree/large"
    fails_with 'No space left' plain "$tree" small
    same original "$(stat -c '%i %y' small/conf)" "$before"
}

flushes() { # flushes OPTION...: of one changed file
    quorumfs follow "$tree" --once --state state "$@" >/dev/null && date +%N >"$tree/conf"
    ASAN_OPTIONS=detect_leaks=0 within 60 strace -fe fsync,syncfs,fdatasync "$QUORUMFS" follow "$tree" --once --state state "$@" 2>&1 | grep -c 'sync'
}

# bats test_tags=slow
@test "the flushes of a change do not grow with the directories" {
    local few
    mkdir "$tree"/a{1..20} && few="$(flushes live) $(flushes etc --plain)"
    mkdir "$tree"/b{1..300}
    same flushes "$(flushes live) $(flushes etc --plain)" "$few"
}

@test "a file of 0.5.0 keeps its own variables, and its check may drop root below a private directory" {
    install -d -m 750 -g 54321 private
    printf '%s\n' "FROM=$tree" TO=private/live TOKEN_FILE=/dev/null "RELOAD='test -e \$TOKEN_FILE'" \
        "CHECK='setpriv --reuid 54321 --regid 54321 --clear-groups cat \$PWD/conf'" >unit.conf
    quorumfs follow --once --file unit.conf
    holds private/live/conf '1\n'
}

# bats test_tags=slow
@test "a running follower fills its directory again after that was removed" {
    "$QUORUMFS" follow --plain --state state "$tree" live &>>out 3>&- &
    jobs+=("$!")
    rollout_says '1 runs it'
    rm -r live
    has conf 1
}
