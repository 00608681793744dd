# The examples take any name as it is: one with a newline in it or at its end, too.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"}
    odd=$'a\n'
    group=
}
teardown() {
    if [ -n "$group" ]; then
        kill -TERM -- "-$group" || true
        wait_until 5 eval "! pgrep -g $group"
    fi
    leave_test
}

background() {
    setsid "$@" >"$S/out" 2>"$S/err" 3>&- &
    group=$!
    disown
}

@test "upstreams.sh: the name of an instance cannot add a directive" {
    mkdir -p services/web services/server
    echo 10.0.0.7:80 >services/web/$'x\ninclude evil;'
    "$QFS_EXAMPLES/upstreams.sh" --once services web "$S/list"
    holds "$S/list" 'upstream web {\n    server 10.0.0.7:80; # x?include evil;\n}\n'
    "$QFS_EXAMPLES/upstreams.sh" --once services server "$S/empty"
    absent "$S/empty"
}

@test "subscribe.sh hands a message with such a name over" {
    rev >"$S/state"
    echo one >"$odd"
    echo two >b
    background "$QFS_EXAMPLES/subscribe.sh" "$MNT" "$t" "$S/state" cat
    wait_until 5 eval "grep -q two $S/out || test -s $S/err"
    holds "$S/out" 'one\ntwo\n'
}

@test "audit.sh names its writer" {
    echo one >"$odd"
    background "$QFS_EXAMPLES/audit.sh" "$MNT" "$S/audit" "$t"
    wait_until 5 grep -q put "$S/audit"
    grep put "$S/audit" | grep -q 'uid 0'
}

@test "publish and rollback mean that directory, not the one without the newline" {
    local before
    mkdir "$S/src" a
    echo 1 >"$S/src/f"
    "$QUORUMFS" publish "$S/src" "$odd"
    holds "$odd/f" '1\n'
    absent a/f
    before=$(rev)
    echo 2 | tee a/f "$odd/f" >/dev/null
    "$QUORUMFS" rollback "$odd" "$before"
    holds "$odd/f" '1\n'
    holds a/f '2\n'
}

@test "work-queue.sh and announce work in such a directory" {
    mkdir -p "$odd/todo"
    echo job >"$odd/todo/$odd"
    same "the job" "$(ONCE=1 "$QFS_EXAMPLES/work-queue.sh" "$odd" cat)" job
    same "the service" "$("$QUORUMFS" announce "s$odd/i" up -- cat "s$odd/i")" up
}

@test "backup.sh removes old backups only" {
    mkdir "$S/keep"$'\nx'
    touch "$S/keep" "$S/keep"$'\nx/quorumfs-1.db'
    "$QFS_EXAMPLES/backup.sh" "$MNT" "$S/keep"$'\nx' 1
    test -e "$S/keep"
    absent "$S/keep"$'\nx/quorumfs-1.db'
}
