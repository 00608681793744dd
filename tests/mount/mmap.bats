# Memory mapped files: private always; shared if the kernel can do it with direct I/O, else a clear ENODEV.
load ../lib/harness
setup_file() {
    root_file || return 1
    export QFS_TEST_FAILPOINTS=fs.commit.no_rest=while:$QFS_ROOT/no_rest${QFS_TEST_FAILPOINTS:+,$QFS_TEST_FAILPOINTS}
    daemon_start
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    rm -f "$QFS_ROOT/no_rest"
    leave_test
}

shared_or_skip() { # shared_or_skip ACTOR FD: maps it shared as number 1, or sees the documented error
    "$1" mmap "$2" 1 s 4096 2>/dev/null && return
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

@test "a file can be truncated by its name while a shared mapping has changed a page" {
    put f 'old old'
    actor_start A
    A open 3 f +
    shared_or_skip A 3
    A mwrite 1 0 new
    A truncate f 5
    A munmap 1
    A close 3
    holds f 'new o'
}

@test "so it can by a descriptor, behind a write through another one" {
    put f 'old old'
    actor_start A
    A open 3 f +
    A open 4 f +
    A open 5 f +
    shared_or_skip A 3
    A pwrite 4 4 one
    A mwrite 1 0 new
    A ftruncate 5 6
    A munmap 1
    A close 3
    A close 4
    A close 5
    same "begin and size" "$(head -c 3 f) $(stat -c %s f)" 'new 6'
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

@test "what is written through a shared mapping is committed by msync and at close" {
    printf 'hello world' >f
    actor_start A
    A open 3 f +
    shared_or_skip A 3
    A mwrite 1 0 J
    A msync 1
    A fsync 3
    holds f 'Jello world'
    A mwrite 1 6 W
    A munmap 1
    A close 3
    wait_until 5 holds f 'Jello World'
    same size "$(stat -c %s f)" 11
}

@test "a mapped file that grows is not cut by those who look at it" {
    printf 'hello' >f
    actor_start A setsid
    A open 3 f +
    A ftruncate 3 65536
    shared_or_skip A 3
    A mmap 3 2 s 65536
    A mwrite 2 60000 end
    stat f >/dev/null
    ls -l . >/dev/null
    same "read by others" "$(cat f)" hello
    A mread 2 60000 3
    same content "$(said)" end
    A mwrite 2 50000 x
    A msync 2
    A fsync 3
    same size "$(stat -c %s f)" 65536
    same "what was committed" "$(tr -d '\0' <f)" helloxend
}

@test "a shared mapping that is written after the descriptor's close reaches the file" {
    printf 'hello world' >f
    actor_start A
    A open 3 f +
    shared_or_skip A 3
    A close 3
    A mwrite 1 0 J
    A munmap 1
    A _exit
    wait_until 5 holds f 'Jello world'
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

@test "under a lock a mapping shows and changes what a descriptor for writing only has appended" {
    local size
    for size in 100 4096; do
        head -c $size /dev/zero >f
        actor_start A
        A open 3 f +
        A mmap 3 1 s 8192 2>/dev/null || shared_or_skip A 3
        A open 4 f wa
        A lockw 3 w
        A write 4 AAAA
        A mread 1 $size 4
        same mapping "$(said)" AAAA
        A mwrite 1 $size BB
        A msync 1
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

# In this program the daemon makes the kernel write a page back while an append is being committed.
@test "a mapping sees the next append after its page was written back during a commit" {
    needs_shared_mappings
    for _ in 1 2 3; do
        within 60 python3 -B "$BATS_TEST_DIRNAME/../programs/appends.py" 43955099 1 "$T"
    done
}

# under_flock FLAGS: L locks f as flock(1) does, and has the children A and B. A maps the file.
under_flock() {
    touch "$QFS_ROOT/no_rest" # a second of rest would commit what a kill has to drop
    put f count=0
    actor_start L
    L open 3 f "$1"
    L flock 3 x
    actor_fork L A
    actor_fork L B
    A open 4 f +
    shared_or_skip A 4
}

# killed_writer FLAGS: A changes its mapping while B has written. B is killed.
killed_writer() {
    B open 4 f "$1"
    B write 4 log
    A mwrite 1 6 1
    actor_signal B KILL
}

@test "a killed writer that could not map the file leaves another process its mapped changes" {
    needs_quorumfs
    under_flock r
    killed_writer wa
    A msync 1
    holds f count=1
}

@test "one that could takes them with it, and the other process is told" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    killed_writer +a
    A fails EIO msync 1
}

@test "it is told too if the lock's descriptor is open for reading and writing" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock +
    killed_writer +a
    A fails EIO msync 1
}

@test "what it changes after the loss is stored, and its closes fail until an msync has told it" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    A open 5 f +
    killed_writer +a
    A mwrite 1 0 C
    A fails EIO close 5
    A fails EIO msync 1
    same begin "$(head -c 6 f)" Count=
    A mwrite 1 1 O
    A munmap 1
    A close 4
    same begin "$(head -c 6 f)" COunt=
}

@test "a descriptor that a script had open before its lock is not told" {
    needs_quorumfs
    allow_log 'commit: '
    put f count=0
    actor_start L
    actor_fork L A
    A open 4 f +
    L open 3 f r
    L flock 3 x
    actor_fork L B
    B open 4 f +
    shared_or_skip B 4
    B mwrite 1 6 1
    actor_signal B KILL
    A pwrite 4 6 2
    A close 4
    holds f count=2
}

@test "neither is one that takes the lock itself afterwards" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    killed_writer +a
    L fails EIO flock 3 u
    A flockw 4 x
    A pwrite 4 0 C
    A close 4
    same begin "$(head -c 6 f)" Count=
}

@test "a job that is killed under flock(1) leaves another job of the session able to write" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    actor_start C
    C open 3 f +
    killed_writer +a
    L fails EIO flock 3 u
    C flockw 3 x
    C pwrite 3 6 2
    C close 3
    holds f count=2
}

# appender_that_maps: B appends through a descriptor for writing only, and reads that by a mapping.
appender_that_maps() {
    B open 4 f +
    B mmap 4 1 s 4096
    B open 5 f wa
    B write 5 log
    B mread 1 7 3
    same mapping "$(said)" log
}

@test "a killed appender that has only read its mapping makes no other process fail" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    appender_that_maps
    actor_signal B KILL
    A pwrite 4 6 1
    A close 4
    L flock 3 u
    same count "$(head -c 7 f)" count=1
}

@test "the close of a mapped file commits its changes, whichever descriptor has appended" {
    allow_log 'commit: '
    under_flock r
    appender_that_maps
    A mwrite 1 6 1
    A munmap 1
    A close 4
    actor_signal B KILL
    holds f count=1log
}

@test "so does the end of a mapping whose descriptor was closed before" {
    allow_log 'commit: '
    under_flock r
    A close 4
    B open 4 f +
    B mmap 4 1 s 4096
    B close 4
    B open 5 f wa
    B write 5 log
    B mwrite 1 6 1
    B munmap 1
    B nlink 5
    actor_signal B KILL
    wait_until 20 holds f count=1log
}

@test "a new content stays private at the close of a mapping whose changes are committed" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    appender_that_maps
    B mwrite 1 6 1
    B msync 1
    B munmap 1
    B ftruncate 5 0
    B write 5 half
    B close 4
    actor_signal B KILL
    holds f count=1log
}

@test "a process that is killed commits neither its mapped changes nor its appends" {
    needs_quorumfs
    allow_log 'commit: '
    under_flock r
    appender_that_maps
    B mwrite 1 6 1
    actor_signal B KILL
    A fails EIO close 4
    holds f count=0
}

@test "a killed lock holder leaves an idle process of its session able to write" {
    put f count=0
    allow_log 'commit: '
    actor_start A
    A open 3 f +
    shared_or_skip A 3
    actor_start B
    B open 3 f +
    A flock 3 x
    A mwrite 1 0 C
    actor_signal A KILL
    B flockw 3 x
    B pwrite 3 6 1
    B close 3
    same count "$(tail -c 1 f)" 1
}

@test "a locked file that is deleted keeps its pages beside a descriptor for writing only" {
    needs_shared_mappings
    head -c 800000 /dev/zero | tr '\0' a >f
    within 30 python3 - <<'END'
import fcntl, mmap, os
both, appender = os.open("f", os.O_RDWR), os.open("f", os.O_WRONLY | os.O_APPEND)
pages = mmap.mmap(both, 800000)
fcntl.flock(both, fcntl.LOCK_EX)
os.write(appender, b"more")
assert pages[:4] == b"aaaa"
os.unlink("f")
assert pages[700000:700004] == b"aaaa"
END
}

@test "a changed page that is written back during an open with O_TRUNC does not undo that" {
    needs_quorumfs
    needs_failpoints
    needs_shared_mappings
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.open=hold:$S/hold daemon_start
    cd "$T"
    within 60 python3 - "$S/hold" "/proc/$(daemon_pid)/wchan" <<'END'
import ctypes, fcntl, itertools, mmap, os, pathlib, sys
hold, wchan = map(pathlib.Path, sys.argv[1:])
SYNC_FILE_RANGE_WRITE, zero, wrong = 2, ctypes.c_int64(0), []
cases = itertools.product([None, fcntl.flock, fcntl.lockf], [os.O_WRONLY, os.O_RDWR, "shell"], [b"", b"new"])
for number, (lock, access, new) in enumerate(cases):
    file = pathlib.Path(f"f{number}")
    file.write_bytes(b"the old content")
    mapped = os.open(file, os.O_RDWR)
    if lock:
        lock(mapped, fcntl.LOCK_EX)
    mapping = mmap.mmap(mapped, 0)
    mapping[4:7] = b"OLD"
    hold.touch()
    if os.fork() == 0:
        while "nanosleep" not in wchan.read_text():  # until the daemon has truncated the file
            os.sched_yield()
        status = ctypes.CDLL(None).sync_file_range(mapped, zero, zero, SYNC_FILE_RANGE_WRITE)
        hold.unlink()
        os._exit(status)
    if access == "shell":
        assert os.system(f"printf '{new.decode()}' > {file}") == 0
    else:
        emptied = os.open(file, access | os.O_TRUNC)
        os.write(emptied, new)
        os.close(emptied)
    assert os.wait()[1] == 0
    mapping.close()
    os.close(mapped)
    if file.read_bytes() != new:
        wrong.append((lock, access, new, file.read_bytes()))
assert not wrong, wrong
END
}

@test "a page that another program changes after an open with O_TRUNC is stored" {
    needs_quorumfs
    needs_shared_mappings
    put f oldoldol
    for name in B A; do # the kernel writes pages back through the file that was mapped last
        actor_start $name setsid
        $name open 3 f +
        $name mmap 3 1 s 8
        $name mread 1 0 1
    done
    B flock 3 x
    A open 4 f wt
    B end 3
    B mwrite 1 2 NEW
    B fsync 3
    others_see f olNEWdol
}
