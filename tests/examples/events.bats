# Examples that use streams and transactions.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"}
}
teardown() { leave_test; }

background() { # background COMMAND...: BACKGROUND is its process group
    setsid "$@" >"$S/out" 2>"$S/err" 3>&- &
    BACKGROUND=$!
    disown
}
end() {
    kill -TERM -- "-$BACKGROUND"
    wait_until 5 test ! -e "/proc/$BACKGROUND/stat"
}

@test "publish: a directory becomes a copy, in one revision, and only what differs is written" {
    mkdir -p "$S/src/sub" app
    echo 1 >"$S/src/same"
    echo 1 >"$S/src/changed"
    "$QUORUMFS" publish "$S/src" app
    diff -r "$S/src" app
    echo 2 >"$S/src/changed"
    rm -r "$S/src/sub"
    local r=$(rev)
    "$QUORUMFS" publish "$S/src" app
    same revisions "$(($(rev) - r))" 1
    diff -r "$S/src" app
    same "version of what is the same" "$(fact app/same version)" 1
    same "left behind" "$(ls "$MNT/.quorum/txn")" ''
}

@test "audit.sh: every change with its writer, and no change twice or lost when it is started again" {
    echo before >f
    background "$QFS_EXAMPLES/audit.sh" "$MNT" "$S/log" "$t"
    wait_until 10 grep -q "$t/f" "$S/log"
    echo 1 >g
    mv g h
    rm f
    wait_until 10 grep -q "delete.*$t/f" "$S/log"
    end
    echo 2 >i
    background "$QFS_EXAMPLES/audit.sh" "$MNT" "$S/log" "$t"
    wait_until 10 grep -q "put.*$t/i" "$S/log"
    end
    same lines "$(cut -f2,3 "$S/log" | sed "s|$t/||" | tr '\t\n' ' ,')" 'mkdir '"$t"',put f,put g,rename g,delete f,put i,'
    grep -q "put	$t/g.*uid 0" "$S/log" || fail "no writer: $(cat "$S/log")"
}

@test "subscribe.sh: each message once and in order, over a restart" {
    mkdir topic
    handle() { background "$QFS_EXAMPLES/subscribe.sh" "$MNT" "$t/topic" "$S/state" bash -c 'cat >>"$0"' "$S/got"; }
    handle
    wait_until 10 test -s "$S/state"
    for i in 1 2 3; do echo "message $i" >"topic/$i"; done
    wait_until 10 grep -q 'message 3' "$S/got"
    wait_until 10 grep -qx "$(rev)" "$S/state"
    end
    for i in 4 5; do echo "message $i" >"topic/$i"; done
    handle
    echo "message 6" >topic/6
    wait_until 10 grep -q 'message 6' "$S/got"
    end
    same messages "$(cat "$S/got" | tr '\n' ',')" 'message 1,message 2,message 3,message 4,message 5,message 6,'
}

audit() { background "$QFS_EXAMPLES/audit.sh" "$MNT" "$S/log" "$t"; }
audited() { cut -f2,3 "$S/log" | sed "s|$t/||; s/^lost.*/lost/" | tr '\t\n' ' ,'; }
compact_all() { rev >"$MNT/.quorum/compact"; }

# audit_one NAME: one run of the script, during which that file is written.
audit_one() {
    audit
    echo 1 >"$1"
    wait_until 10 grep -q "put.$t/$1" "$S/log"
    end
}

@test "audit.sh removes no line after a compaction, and notes each gap once" {
    compact_all
    audit
    wait_until 10 grep -q lost "$S/log"
    end
    grep "between revision 0 and $(rev)\$" "$S/log"
    audit_one a
    same "a first start on a compacted tree" "$(audited)" 'lost,put a,'
    echo 1 | tee missed{1,2}
    compact_all
    audit_one b
    audit_one c
    same "after a gap" "$(audited)" 'lost,put a,lost,put b,put c,'
    compact_all
    audit_one d
    same "after a compaction of what it has logged" "$(audited)" 'lost,put a,lost,put b,put c,put d,'
}

@test "audit.sh notes no gap if a transaction that it has logged in full is compacted" {
    mkdir "$S/src"
    touch "$S/src"/{a,b}
    printf '%s\tlost\t\n' "$(rev)" >"$S/log"
    audit
    "$QUORUMFS" publish "$S/src" "$T"
    wait_until 10 grep -qsx "$(rev)" "$S/log.complete"
    end
    compact_all
    audit_one c
    [[ $(audited) == *'put b,put c,' ]] || fail "the log has: $(audited)"
}

@test "audit.sh completes a revision that it has logged in part, or notes that it cannot" {
    mkdir "$S/src"
    touch "$S/src"/{a,b,c}
    printf '%s\tlost\t\n' "$(rev)" >"$S/log"
    "$QUORUMFS" publish "$S/src" "$T"
    audit_one d
    cp "$S/log" "$S/whole"
    grep -B 99 "$t/a" "$S/whole" >"$S/log"
    audit_one e
    same "the log" "$(head -n -1 "$S/log")" "$(<"$S/whole")"

    grep -B 99 "$t/a" "$S/whole" >"$S/log"
    tail -n 1 "$S/log" | cut -f 1 >"$MNT/.quorum/compact"
    audit_one f
    [[ $(audited) == *'put a,lost,put d,put e,put f,' ]] || fail "the log has: $(audited)"
}

@test "audit.sh refuses the log of another tree, and leaves it as it is" {
    printf '99999999\tput\tf\t\t?\n' >"$S/log"
    fails_with 'another tree' within 20 "$QFS_EXAMPLES/audit.sh" "$MNT" "$S/log"
    holds "$S/log" '99999999\tput\tf\t\t?\n'
}

@test "subscribe.sh starts on a compacted tree, and goes on over a compaction" {
    mkdir topic
    compact_all
    background "$QFS_EXAMPLES/subscribe.sh" "$MNT" "$t/topic" "$S/state" bash -c 'cat >>"$0"' "$S/got"
    wait_until 10 test -s "$S/state.idle"
    for i in 1 2; do
        echo "message $i" >"topic/$i"
        wait_until 10 grep -qx "$(rev)" "$S/state"
        compact_all
    done
    end
    holds "$S/got" 'message 1\nmessage 2\n'
}
