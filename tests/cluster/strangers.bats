# A closed cluster and those who are not of it: somebody between two members, and who calls without being a member.
load ../lib/harness
load ../lib/cluster
load ../lib/between

setup_file() { between_file 0 passed --key "$BATS_FILE_TMPDIR/key"; }
teardown_file() { between_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

says() { grep -q "$1" "$QFS_ROOT/m1.log"; } # the log of member 1

@test "who listens between members sees neither names nor contents" {
    local id
    for id in 1 2 3; do write_on $id "a-name-to-look-for-$id" "a content to look for"; done
    everywhere a-name-to-look-for-1 'a content to look for'
    [ "$(stat -c %s "$QFS_ROOT/passed")" -gt 3000 ]
    ! grep -qaE 'look.for' "$QFS_ROOT/passed" || fail "it can be read"
}

# bats test_tags=slow
@test "what is changed on its way ends the connection, and nothing is lost" {
    local i
    for i in 1 2 3 4 5; do
        echo change >&8
        write_on $((i % 3 + 1)) "$T.$i" "content $i"
    done
    changed() { grep -qh 'was altered in transit\|bad record mac\|decryption failed' "$QFS_ROOT"/m?.log; }
    wait_until 20 changed
    for i in 1 2 3 4 5; do everywhere "$T.$i" "content $i"; done
}

# calls [OPTION of s_client...]: what TLS hears that has no key of the cluster.
calls() { timeout 10 openssl s_client -connect "127.0.0.1:$PORT1" "$@" </dev/null >"$QFS_ROOT/called" 2>&1 || true; }

# bats test_tags=slow
@test "a caller without a key, with an old protocol or with none is refused, and the log says why" {
    calls
    wait_until 10 says 'a connection from .*did not return a certificate'
    calls -tls1_2
    wait_until 10 says 'a connection from .*unsupported protocol'
    timeout 10 bash -c "exec 9<>/dev/tcp/127.0.0.1/$PORT1; printf 'GET / HTTP/1.0\r\n\r\n' >&9; cat <&9" >/dev/null || true
    wait_until 10 says 'a connection from .*http request'
    write_on 1 "$T" 'still here'
    everywhere "$T" 'still here'
}

# call_at_once MACHINE: 64 connections at the same moment, which say nothing; waits until all are closed.
call_at_once() {
    timeout 60 python3 - "$1" "$PORT1" <<'EOF'
import select, socket, sys
calls = [socket.socket() for _ in range(64)]
for s in calls:
    s.setblocking(False)
    s.bind((sys.argv[1], 0))
    s.connect_ex(("127.0.0.1", int(sys.argv[2])))
while calls:
    for s in select.select(calls, [], [])[0]:
        calls.remove(s)
EOF
}
is_too_much() { call_at_once 127.0.0.9 && says 'a connection from 127.0.0.9 and others are closed at once'; }

# bats test_tags=slow
@test "many that call and say nothing are closed, and the cluster goes on" {
    wait_until 60 is_too_much
    write_on 1 "$T" 'still here'
    everywhere "$T" 'still here'
}
