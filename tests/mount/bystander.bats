#!/usr/bin/env bats
# A mapping or a sendfile harms no other program, and shared mappings can be turned off.
# shellcheck disable=SC2030,SC2031,SC2154
load ../lib/harness
load ../lib/linger
setup_file() { may_stop_timed_commits && mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test && started=(); }
teardown() {
    [ ${#started[@]} = 0 ] || { kill "${started[@]}" && wait "${started[@]}"; } || true
    leave_test
}

map_once() { # map_once FILE
    actor_start M
    M open 3 "$1" r
    M mmap 3 0 p 1
    M mread 0 0 1
    M munmap 0
    M close 3
}

start_nginx() {
    cat >"$S/nginx.conf" <<END
daemon off; master_process off; pid $S/nginx.pid; events {}
http {
    $(printf "%s_temp_path $S/temp; " client_body proxy fastcgi uwsgi scgi)
    access_log off; sendfile on;
    server { listen unix:$S/socket; root $T; }
}
END
    nginx -e stderr -c "$S/nginx.conf" 3>&- &
    started+=($!)
    wait_until 10 by_nginx f
}

by_nginx() { within 30 curl -fsS --noproxy '*' --unix-socket "$S/socket" "http://localhost/$1"; }
by_tar() { tar -cf "$S/archive" "$1" && tar -xOf "$S/archive"; }

copies_beside_appender() { # copies_beside_appender COMMAND...
    local line committed='old\n'
    map_once f
    actor_start A setsid
    for line in one two three; do
        A open 3 f wa
        A write 3 "$line"
        "$@" f >"$S/copy"
        holds "$S/copy" "$committed"
        A close 3
        committed+=$line
        "$@" f >"$S/copy"
        holds "$S/copy" "$committed"
    done
}

@test "a bystander that has mapped or sent a file gets the size of what it reads" {
    no_timed_commits
    within 300 python3 -B "$BATS_TEST_DIRNAME/../programs/bystander.py" "$QFS_SEED" \
        "$(rounds_of 18 300)" "$T"
}

@test "nginx serves the committed content beside an appender" {
    echo old >f
    start_nginx
    copies_beside_appender by_nginx
}

@test "tar archives the committed content beside an appender" {
    echo old >f
    copies_beside_appender by_tar
}

# bats test_tags=long
@test "nginx and tar beside a running appender are right" {
    local rounds first
    needs_calls
    rounds=$(rounds_of 20 200)
    echo line >f
    map_once f
    start_nginx
    setsid python3 -c 'import time
while True:
    with open("f", "ab", buffering=0) as f:
        f.write(b"line\n")
        time.sleep(0.01)' 3>&- &
    started+=($!)
    has_grown() { (($(stat -c %s f) > $1)); }
    is_right() { [ -s "$S/copy" ] && ! grep -qavx line "$S/copy"; }
    wait_until 10 has_grown 5
    first=$(stat -c %s f)
    for _ in $(seq "$rounds"); do
        tar -cf "$S/archive" f 2>/dev/null || [ $? = 1 ] # 1: the file has changed meanwhile
        tar -xOf "$S/archive" >"$S/copy"
        is_right
        by_nginx f >"$S/copy"
        is_right
    done
    has_grown "$first"
}

@test "stat shows no uncommitted growth of a mapped file to others" {
    needs_shared_mappings
    echo old >f
    actor_start A setsid
    A open 3 f +
    A mmap 3 0 r 4
    A mread 0 0 1
    A pwrite 3 4 more
    same size "$(stat -c %s f)" 4
}

# With O_DIRECT every kernel sends these calls as plain reads, as the newest ones always do.
@test "a stream refuses sendfile and splice that bypass the page cache, and loses no event" {
    local stream
    stream=$MNT/.quorum/since/$(rev)/${T#"$MNT/"}/.events
    [[ $EUID == 0 && ${QFS_TEST_FAILPOINTS:-} != *fs.call.fo* ]] || skip "calls may be hidden"
    echo 1 >new
    within 30 python3 - "$stream" <<'END'
import errno, os, sys
stream, pipe = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT), os.pipe()[1]
for copy in (lambda: os.sendfile(pipe, stream, None, 4096), lambda: os.splice(stream, pipe, 4096)):
    try:
        sys.exit(f"it has copied {copy()} bytes")
    except OSError as error:
        assert error.errno == errno.EINVAL, error
assert b"/new" in os.read(stream, 4096)
END
}

@test "shared-mappings = no refuses MAP_SHARED, also if the mount was kept for the restart" {
    needs_shared_mappings
    echo old >f
    cd /
    allow_log 'mount options'
    restart HUP --shared-mappings no
    holds "$MNT/.quorum/config/shared-mappings" 'no\n'
    map_once "$T/f"
    M open 3 "$T/f" +
    M fails ENODEV mmap 3 0 r 4
    M close 3
    restart HUP
    M open 3 "$T/f" +
    M mmap 3 0 r 4
}
