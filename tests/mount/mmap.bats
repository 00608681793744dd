# Memory mapped files: private always; shared ones for reading if the kernel can do it with direct I/O, else a clear ENODEV.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

shared_or_skip() { # shared_or_skip ACTOR FD: maps it shared for reading as number 1, or sees the documented error
    "$1" mmap "$2" 1 r 4096 2>/dev/null && return
    same "mmap shared" "$(said)" ENODEV
    needs_shared_mappings
    fail "the mount refuses a shared mapping, although this kernel has them"
}

@test "a private mapping shows the content and keeps its changes to itself" {
    echo hello >f
    actor_start A
    A open 3 f r
    A mmap 3 0 p 4096
    A mread 0 0 6
    same content "$(said)" 'hello\n'
    A mwrite 0 0 J
    A mread 0 0 6
    same "own copy" "$(said)" 'Jello\n'
    A munmap 0
    A close 3
    holds f 'hello\n'
}

@test "a private mapping of a file that is longer than a page" {
    head -c 300000 /dev/urandom >"$S/source"
    cp "$S/source" f
    python3 -c '
import mmap, sys
with open(sys.argv[1], "rb") as f, mmap.mmap(f.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ) as m:
    assert m[:] == open(sys.argv[2], "rb").read()' f "$S/source"
}

@test "a mapping outlives its descriptor and the file's name" {
    echo hello >f
    actor_start A
    A open 3 f r
    A mmap 3 0 p 4096
    A close 3
    rm f
    A mread 0 0 5
    same content "$(said)" hello
}

@test "a new mapping shows the newest content" {
    echo one >f
    actor_start A
    A open 3 f r
    A mmap 3 0 p 4096
    A mread 0 0 3
    same content "$(said)" one
    A munmap 0
    A close 3
    echo two >f
    A open 3 f r
    A mmap 3 0 p 4096
    A mread 0 0 3
    same content "$(said)" two
}

@test "a page that is read while a commit is on its way shows what was committed afterwards" {
    needs_quorumfs
    needs_failpoints
    put f old
    cd /
    daemon_stop
    QUORUMFS_FAILPOINTS="store.commit=hold:$S/hold" daemon_start --timeout "$((60 * QFS_TIME_SCALE))s"
    cd "$T"
    touch "$S/hold"
    actor_start A
    actor_start B
    A open 3 f wt
    A write 3 new
    actor_begin A close 3
    wait_until 10 grep -q '^quorumfs_commands_waiting [1-9]' "$MNT/.quorum/metrics"
    B open 4 f r
    B mmap 4 0 p 3
    B mread 0 0 3
    same before "$(said)" old
    actor_waits A
    rm "$S/hold"
    actor_end A
    B mread 0 0 3
    same afterwards "$(said)" new
    actors_end
    cd /
    daemon_stop
    daemon_start
    cd "$T"
}

@test "a shared mapping shows the content" {
    echo hello >f
    actor_start A
    A open 3 f +
    shared_or_skip A 3
    A mread 1 0 6
    same content "$(said)" 'hello\n'
}

@test "a mapped file that grows is not cut by those who look at it" {
    printf 'hello' >f
    actor_start A setsid
    A open 3 f +
    A ftruncate 3 65536
    shared_or_skip A 3
    A mmap 3 2 r 65536
    A pwrite 3 60000 end
    A mread 2 60000 3
    stat f >/dev/null
    ls -l . >/dev/null
    same "read by others" "$(cat f)" hello
    A mread 2 60000 3
    same content "$(said)" end
    A pwrite 3 50000 x
    A fsync 3
    same size "$(stat -c %s f)" 65536
    same "what was committed" "$(tr -d '\0' <f)" helloxend
}

@test "programs run from the tree and shared libraries load" {
    cp /bin/true program
    ./program
    local library=$(ldd /bin/ls | awk '/selinux|pcre|cap/ {print $3; exit}')
    [ -n "$library" ] || skip "ls needs no small library here"
    cp "$library" .
    LD_LIBRARY_PATH=$PWD /bin/ls -d . >/dev/null
    LD_LIBRARY_PATH=$PWD ldd /bin/ls | grep -q "$PWD/${library##*/}"
}

@test "grep and other programs that map files read them" {
    head -c 200000 /dev/zero | tr '\0' 'a' >f
    echo needle >>f
    same matches "$(grep -c needle f)" 1
    git hash-object f >/dev/null
}

@test "with a libfuse that does not let itself be watched everything else works" {
    needs_quorumfs
    needs_failpoints
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.device.watch=error daemon_start
    mkdir -p "$T"
    cd "$T"
    put f hello
    holds f hello
    within 10 head -n 1 "$MNT/.quorum/since/0/.events" >"$S/event"
    grep -q mkdir "$S/event"
    actor_start A
    A open 3 f r
    A mmap 3 0 p 5
    A mread 0 0 5
    same mapped "$(said)" hello
    actors_end
    daemon_stop
    daemon_start
}

@test "under a lock a mapping shows what a descriptor for writing only has appended" {
    local size
    for size in 100 4096; do
        head -c $size /dev/zero >f
        actor_start A
        A open 3 f +
        A mmap 3 1 r 8192 2>/dev/null || shared_or_skip A 3
        A open 4 f wa
        A lockw 3 w
        A write 4 AAAA
        A mread 1 $size 4
        same mapping "$(said)" AAAA
        A pwrite 3 $size BB
        A write 4 CC
        A lock 3 u
        same end "$(tail -c +$((size + 1)) f)" BBAACC
        A exit
    done
}

@test "appends, truncations and a mapping of one lock owner stay in order" {
    needs_shared_mappings
    within 120 python3 -B "$BATS_TEST_DIRNAME/../programs/appends.py" "$QFS_SEED" \
        "$(rounds_of 15 300)" "$T"
}

@test "a locked file that is deleted keeps its pages beside a descriptor for writing only" {
    needs_shared_mappings
    head -c 800000 /dev/zero | tr '\0' a >f
    within 30 python3 - <<'END'
import fcntl, mmap, os
both, appender = os.open("f", os.O_RDWR), os.open("f", os.O_WRONLY | os.O_APPEND)
pages = mmap.mmap(both, 800000, prot=mmap.PROT_READ)
fcntl.flock(both, fcntl.LOCK_EX)
os.write(appender, b"more")
assert pages[:4] == b"aaaa"
os.unlink("f")
assert pages[700000:700004] == b"aaaa"
END
}
