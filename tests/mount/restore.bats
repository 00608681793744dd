#!/usr/bin/env bats
# Nothing goes back by a restore: the new cluster jumps over the revisions that the old one may have
# given out, and keeps the history of the backup.
load ../lib/harness
load ../lib/alone

token() { flock "$MNT/.quorum/locks/db" getfattr --absolute-names --only-values \
    -n user.quorum "$MNT/.quorum/locks/db" | sed -n 's/^token: *//p'; }

# restore OPTION...: $first and $backup are revisions of the backup; $lost and $last_token came later.
restore() {
    daemon_start --retain revisions:100
    save "$MNT/f" first
    first=$(rev)
    save "$MNT/f" second
    backup=$(rev)
    cp "$MNT/.quorum/snapshot.db" backup.db
    save "$MNT/f" lost
    lost=$(rev)
    last_token=$(token)
    daemon_stop
    DIR=$S/new
    quorumfs restore "$S/backup.db" "$DIR" "$@"
    daemon_start
    cd "$MNT/.quorum" || return 1
}

@test "tokens grow, a watcher of the lost revisions is told, and the backup's history stays" {
    restore
    same revision "$(rev)" $((backup + 1000000000))
    (($(token) > last_token))
    for _ in 1 2 3; do save "$MNT/g" new; done
    fails_with 'Stale file handle' head -n 1 "since/$lost/.events"
    fails_with 'Stale file handle' cat "at/$lost/f"
    same "what follows the backup" "$(within 10 head -n 1 "since/$backup/.events")" \
        "$((backup + 1000000000))"$'\tattrib\t.\t'"restored $backup"
    holds "at/$first/f" 'first\n'
    same "counting back" "$(readlink "at/head-$(($(rev) - 1000000000 - backup + 1))")" "$backup"
    daemon_stop
    quorumfs check "$DIR"
}

@test "retain counts the revisions that there are, and not those that were skipped" {
    restore
    mkdir "$MNT"/d{1..50}
    echo revisions:40 >config/retain
    compacted() { (($(cat compact) > 0)); }
    wait_until 30 compacted
    same "the first compaction" "$(cat compact)" $(($(rev) - 40))
}

# bats test_tags=slow
@test "the jump can be chosen, or left out" {
    restore --bump-revision 0
    same revision "$(rev)" "$backup"
    fails_with '"1e9" for --bump-revision' quorumfs restore "$DIR" "$S/x" --bump-revision 1e9
    fails_with 'unknown setting "bump-revision"' quorumfs join "$S/x" 127.0.0.1:1 --bump-revision 5
}

@test "a backup that is missing is named, also with a list of members" {
    fails_with "cannot open \"$S/none.db\": No such file" \
        quorumfs restore "$S/none.db" "$S/x" --id 1 --cluster 1=127.0.0.1:1,2=127.0.0.1:2
}

@test "a mount after an interrupted restore creates no empty tree, and the restore can be repeated" {
    needs_failpoints
    daemon_start
    save "$MNT/f" precious
    cp "$MNT/.quorum/snapshot.db" backup.db
    daemon_stop
    DIR=$S/new
    QUORUMFS_FAILPOINTS=replica.init.raft=crash run quorumfs restore "$S/backup.db" "$DIR"
    same "status of the restore" "$status" 137
    fails_with 'No such file' quorumfs restore typo.db "$DIR"
    fails_with 'did not finish: repeat quorumfs restore' quorumfs mount "$DIR" "$MNT"
    quorumfs restore "$S/backup.db" "$DIR"
    daemon_start
    holds "$MNT/f" 'precious\n'
    absent "$DIR/restoring"
}

@test "audit.sh notes once what a restore has taken back, and goes on" {
    local audit name
    restore
    printf '%s\tput\tf\t\t?\n' "$first" "$backup" "$lost" $((lost + 1)) >"$S/log"
    for name in g h; do
        setsid "$BATS_TEST_DIRNAME/../../examples/audit.sh" "$MNT" "$S/log" >"$S/said" 2>&1 3>&- &
        audit=$!
        save "$MNT/$name" new
        wait_until 30 grep -q "put.$name" "$S/log"
        kill -- "-$audit"
        wait "$audit" || true
    done
    same events "$(cut -f 2 "$S/log" | uniq -c | xargs)" '4 put 1 lost 1 attrib 2 put' # the restore's own revision is an attrib
    grep "^$backup.lost.a restore has taken back what followed, up to revision $((lost + 1))" "$S/log"
}
