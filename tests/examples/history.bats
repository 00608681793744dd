# Examples that look back: undoing changes, and backups.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    Q=$MNT/.quorum
}
teardown() {
    ! mounted "$QFS_ROOT/new" || force_unmount "$QFS_ROOT/new"
    leave_test
}

@test "rollback puts a directory back as it was, in one revision, and says how to undo that" {
    local r before
    mkdir conf conf/sub; echo good >conf/a; echo x >conf/b
    setfattr -n user.note -v kept conf/a
    cp -a conf "$S/good"
    r=$(rev)
    echo bad >conf/a; rm conf/b; echo y >conf/c; rmdir conf/sub; setfattr -n user.note -v lost conf/a
    cp -a conf "$S/bad"
    before=$(rev)
    "$QUORUMFS" rollback conf "$r" >"$S/out"
    diff -r conf "$S/good"
    same "attribute" "$(getfattr --only-values -n user.note conf/a)" kept
    same "revisions" $(($(rev) - before)) 1
    grep -q "^revision $((before + 1)):" "$S/out"
    eval "\"\$QUORUMFS\" $(sed -n 's/.*undo.*: quorumfs //p' "$S/out")"
    diff -r conf "$S/bad"
    same "revisions" $(($(rev) - before)) 2
}
@test "rollback brings back types and attributes, and takes away those that came" {
    local r
    mkdir -p 'c d'/{was-dir,kept,gone/deep}
    cd 'c d'
    echo 1 | tee was-dir/f was-file kept/f gone/deep/f ./-dash same >/dev/null
    ln -s same link
    setfattr -n user.note -v old kept/f
    touch -h -d 2020-01-01 kept kept/f same link
    r=$(rev)
    rm -r was-dir was-file kept/f gone ./-dash link
    mkdir was-file link
    touch was-dir was-file/f same
    setfattr -n user.note -v new same
    "$QUORUMFS" rollback . "$r"
    same differences "$(rsync -aXcni --no-times --delete "$MNT/.quorum/at/$r/${T##*/}/c d/" .)" ''
}

@test "log says what changed, and rollback refuses what cannot be" {
    mkdir conf; echo 1 >conf/a; echo 2 >conf/a
    "$QUORUMFS" log conf >"$S/out"
    grep -q "put.*conf/a" "$S/out"
    fails_with 'did not exist' "$QUORUMFS" rollback none 1
    fails_with 'not on a quorumfs' "$QUORUMFS" rollback "$S" 1
    fails_with 'at 1' "$QUORUMFS" rollback conf 1
    fails_with 'out of range' "$QUORUMFS" rollback conf 99999999
    same content "$(cat conf/a)" 2
}

# bats test_tags=slow
@test "backup makes snapshots that restore, and keeps so many" {
    local i name
    for i in 1 2 3; do
        echo $i >f
        name=$("$QFS_EXAMPLES/backup.sh" "$MNT" "$S/backups" 2)
        [ -f "$name" ]
        [[ $name == *-r$(rev).db ]]
        wait_until 3 eval "[ \"\$(date -u +%s)\" != $(date -u +%s) ]" # names have seconds
    done
    same "kept" "$(ls "$S/backups" | wc -l)" 2
    same "mode" "$(stat -c %a "$name")" 600
    "$QUORUMFS" restore "$name" "$S/new" >/dev/null
    DIR=$S/new MNT=$QFS_ROOT/new daemon_start
    same content "$(cat "$QFS_ROOT/new/${T##*/}/f")" 3
    MNT=$QFS_ROOT/new daemon_stop
    cd "$T"
    fails_with 'not a quorumfs' "$QFS_EXAMPLES/backup.sh" "$S" "$S/backups"
    fails_with 'KEEP' "$QFS_EXAMPLES/backup.sh" "$MNT" "$S/backups" x
}
