#!/usr/bin/env bats
# The recursive removal of a transaction's directory abandons the transaction.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    TXN=$MNT/.quorum/txn/t$BATS_TEST_NUMBER
    VIEW=$TXN/tree/${T#"$MNT/"}
    mkdir d
    echo kept >d/f
}
teardown() { leave_test; }

commit() { echo >"$TXN/commit"; }
second_try() { mkdir -p "$VIEW" && echo "$1" >"$VIEW/k" && commit; }
by_find() { find "$1" -delete; }
by_python() { python3 -c 'import shutil, sys; shutil.rmtree(sys.argv[1])' "$1"; }

@test "rm -rf and its like abandon a transaction, and a second try commits only its own changes" {
    local remove
    for remove in 'rm -rf' 'rm -r' 'busybox rm -r' by_find by_python; do
        mkdir "$TXN"
        echo 1 >"$VIEW/abandoned"
        run $remove "$TXN"
        second_try "$remove"
        holds d/f 'kept\n'
        holds k "$remove\n"
        absent abandoned
        same "$remove" "$status $output" '0 '
        $remove "$TXN" # a finished one
        absent "$TXN"
    done
}

@test "a user who may not empty the tree can remove his transaction, but not another user's" {
    QFS_TEST_UID=1234 x "mkdir $TXN && ls $VIEW && rm -r $TXN"
    mkdir "$TXN"
    QFS_TEST_UID=1234 fails_with 'Permission denied' x "rm $TXN/commit"
    holds "$TXN/status" 'open\n'
}

@test "a removal that stops after its first entry leaves nothing to commit" {
    local entry before
    before=$(rev)
    for entry in commit status; do
        mkdir "$TXN"
        rm "$VIEW/d/f"
        rm -r "${TXN:?}/$entry"
        absent "$TXN/$entry"
        [ $entry = status ] ||
            holds "$TXN/status" "failed it was abandoned by the removal of $entry\n"
        fails_with '' second_try v
        fails_with '' commit
        rm -r "$TXN"
    done
    same revision "$(rev)" "$before"
}

@test "removals inside the view are committed, even of everything" {
    mkdir "$TXN"
    rm -rf "$TXN"/tree/*
    second_try v
    same names "$(ls "$T")" k
}

@test "a remover that empties the view first abandons the transaction too" {
    mkdir "$TXN" "$S/empty"
    run rsync -r --delete "$S/empty/" "$TXN/"
    fails_with '' second_try v
    fails_with '' commit
    holds d/f 'kept\n'
}

@test "a script that removes the view or a file before it writes there commits, as in 0.6.0" {
    local entry
    mkdir "$TXN"
    for entry in tree tree.tar message require; do
        fails_with 'not permitted' rm -rf "${TXN:?}/$entry"
    done
    second_try v
    same names "$(ls "$T")" k
}
