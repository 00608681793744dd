# Examples that act on changes, and that show the state.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    [ -z "${STARTED:-}" ] || { kill "$STARTED"; wait "$STARTED"; } 2>/dev/null || true
    leave_test
}

# start PROGRAM...: in the background, with its output in $S/out; ended after the test.
start() {
    : >"$S/out" # what an earlier program has said there must not count
    "$@" >"$S/out" 2>&1 3>&- </dev/null &
    STARTED=$!
}

runs_once_for_a_burst() { # runs_once_for_a_burst WATCHER...
    # Each run takes until it may end: what changes meanwhile is one burst.
    start "$@" sh -c "cat '$T/f' >> '$S/seen'; echo . >> '$S/runs'; until [ -e '$S/end' ]; do sleep 0.05; done"
    wait_until 10 test -s "$S/runs"
    put f 'one\n'
    mkdir d
    x 'for i in 1 2 3 4 5 6 7 8 9; do echo $i > d/$i; done; echo two > f'
    touch "$S/end"
    wait_until 10 grep -q two "$S/seen"
    (($(wc -l <"$S/runs") <= 4)) || fail "$(wc -l <"$S/runs") runs, for one burst" # a busy machine may make two or three of it
}

@test "on-change runs a command once for each burst of changes" {
    runs_once_for_a_burst "$QFS_EXAMPLES/on-change.sh" "$T"
}

@test "watch --latest runs a command once for each burst of changes" {
    runs_once_for_a_burst "$QUORUMFS" watch --latest "$T" --
}

@test "on-change fails with its command, and for a missing directory" {
    run within 10 "$QFS_EXAMPLES/on-change.sh" "$T" sh -c 'exit 7'
    same status "$status" 7
    fails_with 'No such file' within 10 "$QFS_EXAMPLES/on-change.sh" "$T/none" true
}

@test "watch --latest goes on when the command fails" {
    start "$QUORUMFS" watch --latest "$T" -- sh -c "echo . >> '$S/runs'; false"
    wait_until 10 test -s "$S/runs"
    put f 'one\n'
    wait_until 10 eval "[ \$(wc -l <'$S/runs') -ge 2 ]"
    grep -q '"sh" has failed with status 1' "$S/out"
}

@test "watch --latest watches again and looks once more after a restart of the member" {
    put f 'one\n'
    cd /
    start "$QUORUMFS" watch --latest "$T" -- sh -c "cat '$T/f' >> '$S/seen'"
    wait_until 10 grep -q one "$S/seen"
    daemon_end
    wait_until 10 grep -q 'waiting for the cluster' "$S/out"
    : >"$S/seen"
    daemon_start
    wait_until 10 grep -q one "$S/seen"
    put "$T/f" 'two\n'
    wait_until 10 grep -q two "$S/seen"
}

@test "watch --latest watches again after kill -9, though its working directory holds the dead mount" {
    put f 'one\n'
    start "$QUORUMFS" watch --latest . -- sh -c "cat f >> '$S/seen'"
    wait_until 10 grep -q one "$S/seen"
    daemon_kill
    daemon_start
    put "$T/f" 'two\n'
    wait_until 10 grep -q two "$S/seen"
    put "$T/f" 'three\n'
    wait_until 10 grep -q three "$S/seen"
}

@test "nginx reloads a sound configuration and keeps the old one otherwise" {
    mkdir "$S/bin"
    cat >"$S/bin/nginx" <<EOF
#!/bin/sh
echo "\$*" >> "$S/calls"
case "\$*" in *-t*) ! grep -rq broken "$T" ;; esac
EOF
    chmod +x "$S/bin/nginx"
    PATH=$S/bin:$PATH start "$QUORUMFS" watch --latest "$T" -- sh -c 'nginx -t && nginx -s reload'
    wait_until 10 grep -q 'reload$' "$S/calls"
    put "$T.new" 'broken'
    mv "$T.new" site.conf # a file that is made here is told of while it is still empty, and sound
    wait_until 10 eval "[ \$(grep -c -- -t '$S/calls') -ge 2 ]"
    same reloads "$(grep -c 'reload$' "$S/calls")" 1
    put site.conf 'sound'
    wait_until 10 eval "[ \$(grep -c 'reload\$' '$S/calls') -ge 2 ]"
}

@test "the list of upstreams follows the instances that are announced" {
    mkdir -p services/web
    put services/web/a '10.0.0.7:80\n'
    start "$QUORUMFS" watch --latest "$T/services/web" -- "$QFS_EXAMPLES/upstreams.sh" --once "$T/services" web "$S/web.conf" touch "$S/reloaded"
    wait_until 10 grep -q 'server 10.0.0.7:80; # a' "$S/web.conf"
    wait_until 10 test -e "$S/reloaded"
    put services/web/b '[fd00::1]:80\n'
    wait_until 10 grep -qF 'server [fd00::1]:80; # b' "$S/web.conf"
    rm services/web/a
    wait_until 10 eval "! grep -q 10.0.0.7 '$S/web.conf'"
    # What is no address is left out, and an empty list is not written.
    put services/web/c 'evil; }\n'
    rm services/web/b
    wait_until 10 grep -q 'stays as it is' "$S/out"
    grep -qF '[fd00::1]' "$S/web.conf"
    ! grep -q evil "$S/web.conf" || false
}

@test "metrics-textfile.sh: a file that node_exporter reads, each value with its member, and none when the tree is away" {
    "$QFS_EXAMPLES/metrics-textfile.sh" "$MNT" "$S/q.prom"
    python3 - "$S/q.prom" <<'E'
import re, sys
values = [line for line in open(sys.argv[1]) if line[0] != "#"]
assert len(values) > 50
for line in values:
    assert re.fullmatch(r'[a-z_]+\{([a-z]+="[^"]*",)*member="1"(,[a-z]+="[^"]*")*\} [0-9.e+-]+\n', line), line
assert len({line.split(" ")[0] for line in values}) == len(values)
E
    same "files" "$(ls "$S" | grep -c prom)" 1
    ! "$QFS_EXAMPLES/metrics-textfile.sh" "$S/nothing" "$S/q.prom" 2>/dev/null || fail "wrote metrics of nothing"
    absent "$S/q.prom"
}
