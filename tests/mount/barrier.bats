# Reads as on a member that has others beside it and no read lease: they wait for read barriers. A failpoint says that there are
# others. What a member shows that lags behind is in cluster/reads.bats.
load ../lib/harness

POINTS="shared lookup.early barrier.hold barrier.fail"

setup_file() {
    [ "${QFS_FAILPOINTS:-1}" = 1 ] || return 0
    export QUORUMFS_READS=linearizable QUORUMFS_OFFLINE_READS=fail
    root_file || return 1
    local point
    for point in $POINTS; do
        QUORUMFS_FAILPOINTS+=${QUORUMFS_FAILPOINTS:+,}fs.$point=while:$QFS_ROOT/on.$point
    done
    export QUORUMFS_FAILPOINTS QUORUMFS_TIMEOUT=$((60 * QFS_TIME_SCALE))s # far more than what must not wait for it takes
    touch "$QFS_ROOT/on.shared"
    daemon_start
}

teardown_file() {
    [ "${QFS_FAILPOINTS:-1}" != 1 ] || unmount_file
}

setup() {
    needs_failpoints
    enter_test
}

teardown() {
    [ "${QFS_FAILPOINTS:-1}" = 1 ] || return 0
    local point
    rm -f "$S/hold"
    for point in $POINTS; do
        [ "$point" = shared ] && touch "$QFS_ROOT/on.shared" || rm -f "$QFS_ROOT/on.$point"
    done
    leave_test
}

on() { touch "$QFS_ROOT/on.$1"; }
off() { rm "$QFS_ROOT/on.$1"; }

metric() { sed -n "s/^quorumfs_$1 //p" "$MNT/.quorum/metrics"; }

# ---- Who waits --------------------------------------------------------------------------------------------------------------------

@test "a system call waits once for each name of its path, and once for what it wants to know" {
    python3 "$BATS_TEST_DIRNAME/barriers.py" "$MNT" "$T/deep"
}

@test "a member that is alone asks for nothing" {
    off shared
    put f 'v\n'
    local before=$(metric barriers_total)
    cat f >/dev/null
    ls -l >/dev/null
    ! stat none 2>/dev/null || false
    same barriers "$(metric barriers_total)" "$before"
}

@test "barriers that fail at once are asked for 50 times a second at most while a read waits" {
    local before began count reader
    allow_log majority
    put "$T/f" 'v\n'
    daemon_stop
    QUORUMFS_OFFLINE_READS=wait daemon_start
    began=${EPOCHREALTIME/./} before=$(metric barriers_total)
    on barrier.fail
    cat "$T/f" >"$S/read" 3>&- &
    reader=$!
    wait_until 30 eval "((\$(metric barriers_total) > $before + 20))"
    count=$(($(metric barriers_total) - before))
    ((count <= 10 + (${EPOCHREALTIME/./} - began) / 20000)) || fail "$count barriers"
    off barrier.fail
    wait "$reader"
    holds "$S/read" 'v\n'
    daemon_stop
    daemon_start
}

# ---- Names that change ------------------------------------------------------------------------------------------------------------

# The kernel knows an earlier file as b, so it asks twice for that name. It would take the rename for one between two names of one file.
@test "a rename fails when another member makes the same one between two questions for its target" {
    local t=${T##*/}
    export QUORUMFS_TEST_INJECT=$S/inject
    daemon_stop
    QUORUMFS_FAILPOINTS+=",fs.lookup.found=hold:$S/hold@3" daemon_start # this shell stays outside: it would wait for the mount
    inject hold
    inject put "$t/a" moved && inject put "$t/b" first && inject put "$t/c" second
    stat "$T/b" >/dev/null # the first file that is found
    inject rename "$t/c" "$t/b"
    touch "$S/hold"
    syscall rename "$T/a" "$T/b" >"$S/said" 3>&- &
    local mover=$!
    wait_until 10 eval 'grep -q nanosleep "/proc/$(daemon_pid)/wchan"' # it has found a, and now b
    on barrier.hold
    rm "$S/hold"
    inject rename "$t/a" "$t/b"
    off barrier.hold
    wait $mover || true
    inject go
    same rename "$(cat "$S/said")" ENOENT
}

@test "a file that came between the lookup and the creation of its name is opened only by those who may" {
    mkdir -m 777 d
    (umask 077 && echo secret >d/f)
    opens() { setpriv --reuid=65533 --regid=65533 --clear-groups bash -c 'exec 4<>d/f && cat <&4'; }
    on lookup.early
    fails_with 'd/f: Permission denied' opens
    off lookup.early
    chmod 666 d/f
    on lookup.early
    same content "$(opens)" secret
}

@test "an open descriptor never meets ESTALE, whatever became of its name" {
    put f 'abc'
    python3 - <<'END'
import os
p = os.open('f', os.O_PATH)
fd = os.open('f', os.O_RDWR)
os.rename('f', 'g')
assert os.fstat(p).st_size == 3
assert os.fstat(fd).st_size == 3
assert os.getxattr(fd, 'user.quorum.version') == b'1'
assert os.listxattr(fd) == []
os.fchmod(fd, 0o600)
os.ftruncate(fd, 2)
os.unlink('g')
assert os.fstat(fd).st_size == 2
assert os.read(fd, 9) == b'ab'
END
}

@test "rewinddir shows what came meanwhile" {
    mkdir d
    python3 - <<'END'
import ctypes, os
libc = ctypes.CDLL(None, use_errno=True)
libc.opendir.restype = libc.readdir.restype = ctypes.c_void_p
def count(d):
    n = 0
    while libc.readdir(ctypes.c_void_p(d)):
        n += 1
    return n
d = libc.opendir(b'd')
assert count(d) == 2
os.mkdir('d/x')
libc.rewinddir(ctypes.c_void_p(d))
assert count(d) == 3
END
}

# bats test_tags=slow
@test "readers of a file that is replaced all the time always read one version" {
    put f '0'
    python3 - <<'END' &
import os
for i in range(400):
    with open('t', 'w') as f:
        f.write(str(i))
    os.rename('t', 'f')
END
    local writer=$! last=-1 seen
    while kill -0 $writer 2>/dev/null; do
        seen=$(<f)
        ((seen >= last)) || fail "went back from $last to $seen"
        last=$seen
        [ -s f ] || fail "f is missing or empty"
        stat f >/dev/null
    done
    wait $writer
    holds f '399'
}

@test "what is replaced all the time can be used by name without a failure, whether there are others or not" {
    within 60 python3 "$BATS_TEST_DIRNAME/../cluster/storm.py" "$T" "$T" "$(rounds_of 4 40)"
    off shared
    within 60 python3 "$BATS_TEST_DIRNAME/../cluster/storm.py" "$T" "$T" "$(rounds_of 8 80)"
}

# bats test_tags=slow
@test "git works behind barriers" {
    git init -q r 2>/dev/null
    cd r
    git config user.email a@b
    git config user.name a
    for i in 1 2 3; do
        echo $i >f
        git add f
        git commit -qm $i
    done
    same log "$(git log --format=%s | tr '\n' ' ')" '3 2 1 '
    git checkout -q HEAD~1
    holds f '2\n'
    git fsck --strict
}

# ---- Waiting ----------------------------------------------------------------------------------------------------------------------

# A shell in a directory of the mount would wait, too, when it looks at where it is: so these begin elsewhere.
@test "a read that waits blocks nobody else, and costs no thread" {
    put f 'x'
    actor_start A
    A open 3 f r
    cd "$S"
    local tasks=$(ls "/proc/$(daemon_pid)/task" | wc -l) pids=() pid
    on barrier.hold
    for i in {1..50}; do
        cat "$T/f" >/dev/null 2>&1 3>&- &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do waits "$pid"; done
    tasks=$(($(ls "/proc/$(daemon_pid)/task" | wc -l) - tasks))
    ((tasks <= 5)) || fail "$tasks more threads" # the four workers and a checkpoint start when they are needed
    within 30 stat "$MNT" >/dev/null
    within 30 ls "$MNT/.quorum" >/dev/null
    within 30 cat "$MNT/.quorum/status" "$MNT/.quorum/health" >/dev/null
    within 30 cat "$MNT/.quorum/local/${T##*/}/f" >/dev/null
    within 30 stat -f "$MNT" >/dev/null
    A read 3 10
    same "an open file" "$(said)" x
    off barrier.hold
    for pid in "${pids[@]}"; do wait "$pid"; done
}

@test "a caller that dies while it waits is gone at once; another signal does not matter" {
    put f 'x'
    cd "$S"
    on barrier.hold
    local start pid signal
    for signal in KILL TERM INT; do
        env --default-signal=INT cat "$T/f" >/dev/null 2>&1 3>&- &
        pid=$!
        waits $pid
        start=$(date +%s%N)
        kill -$signal $pid
        wait $pid 2>/dev/null || true
        (($(ms_since "$start") <= 30000 * QFS_TIME_SCALE)) || fail "$signal: it hung for $(ms_since "$start") ms"
    done
    python3 -c 'import signal, sys; signal.signal(signal.SIGWINCH, lambda *a: None); open(sys.argv[1]).read()' "$T/f" 3>&- &
    pid=$!
    waits $pid
    kill -WINCH $pid
    waits $pid
    off barrier.hold
    wait $pid
}

@test "without an answer in time everything that asks ends with ETIMEDOUT" {
    put f 'x'
    ln -s f l
    mkdir d
    daemon_stop
    daemon_start --timeout 2s
    cd "$T"
    on barrier.hold
    local pids=() i n=0
    local -a commands=('cat f' 'stat f' 'stat none' 'ls d' 'echo y > f' 'echo y > new' 'mkdir d/e' 'getfattr -n user.quorum.version f' 'readlink l'
                       "cat '$MNT/.quorum/revision'" 'test -e f || stat f')
    for i in "${!commands[@]}"; do
        (eval "${commands[i]}") >"$S/$i" 2>&1 3>&- &
        pids+=($!)
    done
    for i in "${!commands[@]}"; do
        ! wait "${pids[i]}" || fail "did not fail: ${commands[i]}"
        [ "${commands[i]}" = 'readlink l' ] || grep -q 'timed out' "$S/$i" || fail "${commands[i]}: $(cat "$S/$i")"
        n=$((n + 1))
    done
    same "how many" "$n" "${#commands[@]}"
    off barrier.hold
    cd "$T"
    holds f 'x'
    absent new
    daemon_stop
    daemon_start
    cd "$T"
}

@test "a barrier that fails is told at once" {
    put f 'x'
    on barrier.fail
    local start=$(date +%s%N)
    fails_with 'timed out' cat f
    fails_with 'timed out' stat f
    fails_with 'timed out' ls .
    fails_with 'timed out' cat "$MNT/.quorum/revision"
    stat "$MNT" >/dev/null
    cat "$MNT/.quorum/local/${T##*/}/f" >/dev/null
    (($(ms_since "$start") <= 30000 * QFS_TIME_SCALE)) || fail "it took $(ms_since "$start") ms"
}

@test "reads that fail leave working directories, and what is mounted in the tree, in their places" {
    mkdir -p d/e d/m
    put d/e/f 'x'
    mount -t tmpfs none d/m
    cd d/e
    on barrier.fail
    fails_with 'timed out' cat "$T/d/e/f"
    fails_with 'timed out' ls "$T/d/m"
    fails_with 'timed out' stat "$T/d"
    same "working directory" "$(readlink /proc/self/cwd)" "$T/d/e"
    off barrier.fail
    holds f 'x'
    umount "$T/d/m"
}

@test "without a quorum a path may leave the working directory for .quorum, but not stay there" {
    mkdir d
    put d/f 'x'
    cd d
    on barrier.fail
    wait_until 5 fails_with 'timed out' stat .
    fails_with 'timed out' cat f
    fails_with 'timed out' cat ../d/f
    fails_with 'timed out' ls ..
    for _ in {1..20}; do
        [ -d ../../.quorum ]
        read -r <../../.quorum/status
    done
    holds "../../.quorum/local/${T##*/}/d/f" 'x'
}

@test "a caller that is never seen asleep keeps its working directory too, and the way from it to .quorum" {
    daemon_stop
    QUORUMFS_FAILPOINTS+=,fs.call.awake=error daemon_start
    cd "$T"
    mkdir m
    mount -t tmpfs none m
    on barrier.fail
    fails_with 'timed out' cat "$T/f"
    fails_with 'timed out' ls "$T/m"
    same "working directory" "$(readlink /proc/self/cwd)" "$T"
    read -r <../.quorum/status
    off barrier.fail
    umount "$T/m"
    daemon_stop
    daemon_start
    cd "$T"
}

# bats test_tags=slow
@test "a barrier that is not answered in time leaves the working directory, and the way from it to .quorum" {
    daemon_stop
    daemon_start --timeout 2s
    cd "$T"
    on barrier.hold
    fails_with 'timed out' cat "$T/f"
    same "working directory" "$(readlink /proc/self/cwd)" "$T"
    read -r <../.quorum/status
    off barrier.hold
    daemon_stop
    daemon_start
    cd "$T"
}

# ---- The kernel's memory, and locks -----------------------------------------------------------------------------------------------

@test "a lock that is held, and one that is waited for, outlive the growth of the cluster" {
    touch f
    off shared
    metric requests_total >/dev/null
    actor_start A
    A open 3 f w
    A flock 3 x
    flock f touch "$S/got" 3>&- &
    local waiter=$!
    waits $waiter
    on shared
    metric requests_total >/dev/null
    ! flock -n f true || false
    ! flock -n -s f true || false
    absent "$S/got"
    A flock 3 u
    wait $waiter
    [ -e "$S/got" ]
    off shared
}

# ---- reads = local ----------------------------------------------------------------------------------------------------------------

@test "with reads=local reads ask nobody, but opening for writing does" {
    put f 'x'
    mkdir d
    daemon_stop
    daemon_start -o reads=local
    cd "$T"
    on barrier.fail
    holds f 'x'
    same ls "$(ls)" "$(printf 'd\nf')"
    ! stat none 2>/dev/null || false
    stat f d >/dev/null
    getfattr -n user.quorum.version f >/dev/null
    fails_with 'timed out' bash -c 'echo y > f'
    fails_with 'timed out' bash -c 'echo y >> f'
    fails_with 'timed out' bash -c 'echo y > new'
    fails_with 'timed out' python3 -c 'import os; os.open("new", os.O_CREAT | os.O_EXCL)'
    fails_with 'timed out' cat "$MNT/.quorum/revision"
    off barrier.fail
    echo y >f
    holds f 'y\n'
    daemon_stop
    daemon_start
    cd "$T"
}
