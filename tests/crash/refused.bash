# shellcheck shell=bash
# A large publish is refused, and member 1 is killed while its WAL still has that transaction.
# The working directory is $QFS_ROOT. The file `state` counts the writes that were acknowledged
# since the refusal.

# Each directory is larger than SQLite's cache, so some pages are spilled to the WAL more than once.
prepare_refusal() {
    local i
    mkdir -p src/conf
    for i in {1..200}; do echo "old $i" >"src/conf/$i"; done
    within 60 "$QUORUMFS" config set quota 50M --mount m1
    within 60 "$QUORUMFS" publish src m1/c >/dev/null
    cp -r src published
    echo new >src/conf/30 # the page of its row is spilled first, and only once
    mkdir src/v{1,2,3}
    truncate -s 1000000 src/v{1,2,3}/{1..20}
    echo 0 >state
}

# The checkpoint after the refusal has filled the database file, and is about to empty the WAL.
killed_in_checkpoint_after_refusal() {
    local tracer thread
    prepare_refusal
    thread=$(grep -lx qfs-store "/proc/$(on 1 daemon_pid)"/task/*/comm | cut -d/ -f5)
    strace -p "$thread" -P "$QFS_ROOT"/d1/*-wal -e trace=ftruncate \
        -e inject=ftruncate:error=EIO:signal=KILL -o /dev/null 2>traced 3>&- &
    tracer=$!
    wait_until 10 grep -q attached traced
    if within 120 "$QUORUMFS" publish src m1/c; then fail "the publish was not refused"; fi
    on 1 daemon_gone 137
    wait "$tracer"
    umount -l m1
    (($(stat -c %s d1/*-wal) > 30000000)) || fail "the WAL lacks the refused pages"
}

# Before the member starts.
backups_can_be_held() {
    needs_failpoints
    export QUORUMFS_FAILPOINTS=store.export.copied=hold:$QFS_ROOT/held
}

has_unnamed_copy() { find -L "/proc/$(on 1 daemon_pid)/fd" -maxdepth 1 -type f -links 0 -size +8 | grep .; }

newest_marker() { find d1/raft -name 'snapshot-*.meta' -printf '%f\n' | cut -d- -f3 | sort -n | tail -1; }
has_marker_above() { (($(newest_marker) > $1)); }

# The backup puts off all checkpoints, and a marker cuts the log. So only the WAL has the new files.
killed_in_backup_after_refusal() {
    local i backup refused_at
    prepare_refusal
    touch held
    "$QUORUMFS" backup m1 backup.db 3>&- &
    backup=$!
    wait_until 30 has_unnamed_copy
    fails_with quota within 120 "$QUORUMFS" publish src m1/c
    refused_at=$(said_by 1 applied)
    for i in {1..20}; do
        within 60 dd if=src/v1/1 of="m1/later$i" bs=1M conv=fsync status=none
        echo "$i" >state.new
        mv state.new state
    done
    wait_until 30 has_marker_above "$refused_at"
    member_kill 1
    if wait "$backup"; then fail "the backup was not under way"; fi
    rm held
}

nothing_is_lost() { # nothing_is_lost STATE
    local i
    within 60 diff -r published m1/c
    for i in $(seq "$(<"$1")"); do within 60 cmp src/v1/1 "m1/later$i"; done
    write_on 1 afterwards text
}
