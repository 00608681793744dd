#!/usr/bin/env bats
# A locked file behaves as on a local disk, and no call returns 0 for a write that is lost.
# shellcheck disable=SC2016 # texts for other shells
load ../lib/harness
setup_file() {
    root_file || return
    local points="fs.commit.fail=while:$QFS_ROOT/fail,store.commit=hold:$QFS_ROOT/commits"
    points+=",fs.entry.late=while:$QFS_ROOT/lookups,fs.entry.hold=hold:$QFS_ROOT/lookups"
    may_stop_timed_commits
    QUORUMFS_FAILPOINTS=$points daemon_start
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() {
    rm -f "$QFS_ROOT"/{fail,commits,lookups}
    [ "$QFS_TEST_ON" = tmpfs ] || kill -CONT "$(daemon_pid)"
    leave_test
}

# ---- Contents and sizes ----

@test "the holder of one record that locks another one reads what others wrote there" {
    put f '0 0'
    actor_start A
    actor_start B setsid
    A open 3 f +
    B open 3 f +
    A lock 3 w 0 1
    A pwrite 3 0 1
    B lock 3 w 2 1
    B pwrite 3 2 1
    B close 3
    A lock 3 w 2 1
    A pread 3 2 1
    same "the record of B" "$(said)" 1
    A pwrite 3 2 2
    A close 3
    holds f '1 2'
}

@test "the end is where the last of two descriptors has put it, also while their commits are on their way" {
    within 120 python3 -c '
import fcntl, os
for i in range(100):
    a = os.open(f"f{i}", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    b = os.open(f"f{i}", os.O_RDWR)
    fcntl.lockf(b, fcntl.LOCK_EX)
    os.pwrite(b, b"x" * 32, 0)
    os.pwrite(a, b"y" * 8, 16)
    os.ftruncate(b, 0)
    end = os.lseek(a, 0, os.SEEK_END)
    assert end == 0, (i, end)
    os.close(a)
    os.close(b)'
}

@test "a holder that lost the race to make the file finds its end by a second descriptor" {
    actor_start A
    actor_start B setsid
    A open 3 f +c
    B open 3 f wac
    B close 3
    A flock 3 x
    A open 4 f w
    A pwrite 3 0 'one|'
    A append 4 'two|'
    A close 4
    A close 3
    holds f 'one|two|'
}

@test "so it does while what it wrote through the other descriptor is being committed" {
    within 120 python3 -c '
import fcntl, os, subprocess
for i in range(30):
    name = f"f{i}"
    lost = os.open(name, os.O_RDWR | os.O_CREAT)
    subprocess.run(["orphan", "sh", "-Cc", f": >{name}"], check=True)
    fcntl.flock(lost, fcntl.LOCK_EX)
    second = os.open(name, os.O_RDWR)
    for size in range(1, 9):
        writer, other = (lost, second) if size % 2 else (second, lost)
        os.pwrite(other, b"x", 100)
        os.ftruncate(writer, size)  # commits that write
        end = os.lseek(other, 0, os.SEEK_END)
        assert end == size, (i, size, end)
    os.close(second)
    os.close(lost)'
}

# A has locked f, and has it open by two nodes: 3 is of an alias, and 4 is of the real one.
two_nodes() {
    needs_quorumfs
    no_timed_commits
    actor_start A
    actor_start B setsid
    A open 3 f +c
    B open 3 f wcx
    B close 3
    A flock 3 x
    A open 4 f +
}

@test "so it does when the answer to an earlier lookup reaches the kernel late" {
    needs_failpoints
    two_nodes
    A pwrite 4 100 x
    touch "$QFS_ROOT/lookups"
    actor_begin B open 3 f P
    wait_until 10 eval 'grep -q nanosleep /proc/"$(daemon_pid)"/task/*/wchan' # the answer says 101
    A ftruncate 3 5
    touch "$QFS_ROOT/commits"
    actor_fork A C
    actor_begin C fsync 3
    waits "${ACTOR_PID[C]}"
    actor_begin A end 4
    waits "${ACTOR_PID[A]}" # for the commit
    rm "$QFS_ROOT/lookups"
    actor_end B
    rm "$QFS_ROOT/commits"
    actor_end A
    same end "$(said)" 5
}

@test "so it does in a new content, when a bystander asks for the size just before" {
    two_nodes
    A pwrite 4 100 x
    A fsync 4
    B open 3 f P
    A ftruncate 3 0
    A pwrite 3 0 new
    cd "$S" # the shell looks at its working directory, which must not be on the stopped member
    kill -STOP "$(daemon_pid)"
    actor_begin B size 3
    waits "${ACTOR_PID[B]}"
    actor_begin A end 4
    waits "${ACTOR_PID[A]}"
    kill -CONT "$(daemon_pid)"
    actor_end B
    actor_end A
    same end "$(said)" 3
}

@test "a writer that was opened before others appended finds the end under its lock" {
    put f '1|'
    actor_start A
    A open 3 f w
    x "printf 'theirs|' >>f"
    A flock 3 x
    A pwrite 3 0 2
    A append 3 'mine|'
    A size 3
    same size "$(said)" 14
    A close 3
    holds f '2|theirs|mine|'
}

# beside_stat ACTOR COMMAND...: meanwhile a process of another session asks for the size of f.
beside_stat() {
    touch "$S/go-on"
    actor_start Z setsid
    actor_begin Z while "$S/go-on" stat f
    "$@"
    rm "$S/go-on"
    actor_end Z
}

# Appends three times, and a bystander looks at the file in between. Prints the offset after that.
append_beside_stat() {
    put f 0
    within 60 python3 -c '
import fcntl, os, subprocess, sys
fd = os.open("f", os.O_WRONLY | os.O_APPEND)
if sys.argv[1] == "locked":
    fcntl.flock(fd, fcntl.LOCK_EX)
for data in b"1", b"22", b"333":
    subprocess.run(["orphan", "stat", "f"], stdout=subprocess.DEVNULL, check=True)
    os.write(fd, data)
print(os.lseek(fd, 0, os.SEEK_CUR))
os.close(fd)' "$1"
}

@test "appends go to the end although a bystander looks, and under a lock the offset is right too" {
    append_beside_stat unlocked
    holds f 0122333
    same offset "$(append_beside_stat locked)" 7
    holds f 0122333
}

@test "the holder finds the end while a bystander asks for the size" {
    put f x
    actor_start A
    A open 3 f +
    A flock 3 x
    beside_stat A repeat 300 append 3 x
    A close 3
    same size "$(stat -c %s f)" 301
}

@test "so it does in a new content, of which the bystander sees nothing" {
    local before
    put f old
    actor_start A
    A open 3 f +
    A flock 3 x
    before=$(rev)
    A ftruncate 3 0
    beside_stat A repeat 1000 append 3 x
    A close 3
    same size "$(stat -c %s f)" 1000
    # A commit for each look would be hundreds. One comes after each second of rest.
    (($(rev) - before <= 1 + SECONDS)) || fail "$(($(rev) - before)) revisions"
}

@test "the descriptors of the holder see each other's writes, in their order" {
    put f ''
    actor_start A
    A open 3 f +
    A open 4 f +
    A open 5 f r
    A flock 3 x
    A pwrite 4 0 first
    A pwrite 3 0 LA
    A pread 5 0 10
    same content "$(said)" LArst
    A ftruncate 4 3
    A end 3
    same end "$(said)" 3
    A flock 3 u
    others_see f LAr
}

@test "so do their truncations, also when they come faster than commits" {
    needs_quorumfs
    needs_failpoints
    put f ''
    actor_start A
    A open 3 f +
    A open 4 f +
    A open 5 f +
    A flock 3 x
    touch "$QFS_ROOT/commits"
    A ftruncate 3 1
    actor_begin A ftruncate 4 2
    actor_waits A # for the commit of the first one
    rm "$QFS_ROOT/commits"
    actor_end A
    A ftruncate 3 3
    A ftruncate 5 4
    A flock 3 u
    same size "$(stat -c %s f)" 4
}

@test "and the end is where the truncation has put it, also if the file has been mapped" {
    within 120 python3 -c '
import fcntl, mmap, os
for i in range(20):
    b = os.open(f"f{i}", os.O_RDWR | os.O_CREAT | os.O_SYNC)
    os.write(b, b"0123456789")
    assert mmap.mmap(b, 0, mmap.MAP_PRIVATE)[0] == ord("0")
    a, c = os.open(f"f{i}", os.O_WRONLY | os.O_APPEND), os.open(f"f{i}", os.O_RDWR)
    fcntl.flock(a, fcntl.LOCK_EX)
    os.write(a, b"ab")
    os.ftruncate(c, i % 4)
    os.pwritev(c, [b"X"], -1, os.RWF_APPEND)
    seen = os.lseek(c, 0, os.SEEK_END), os.pread(c, 100, 0)
    assert seen == (i % 4 + 1, b"0123"[: i % 4] + b"X"), (i, seen)
    for fd in a, b, c:
        os.close(fd)'
}

@test "fsync through one descriptor of the holder commits what another one has written" {
    put f old
    actor_start A
    A open 3 f +
    A open 4 f +
    A flock 3 x
    A pwrite 4 0 new
    A fsync 3
    others_see f new
}

# bats test_tags=slow
@test "a lock does not publish a new content that a process of its session had begun before" {
    needs_quorumfs
    put f old
    actor_start A
    actor_start B
    A open 3 f wt
    B open 3 f r
    B flock 3 x
    B flock 3 u
    others_see f old
    A write 3 new
    A close 3
    others_see f new
}

@test "of two sessions that create one file, each sees the other's writes and keeps its number" {
    local number
    actor_start A setsid
    actor_start B setsid
    A open 3 f +c
    B open 3 f +c
    B ino 3
    number=$(said)
    A flock 3 x
    A write 3 'one|'
    A flock 3 u
    B flock 3 x
    B append 3 'two|'
    B flock 3 u
    A flock 3 x
    A append 3 'three|'
    A flock 3 u
    B flock 3 s
    B pread 3 4 100
    same content "$(said)" 'two|three|'
    B ino 3
    same "number by descriptor" "$(said)" "$number"
    B stat f
    same "size and number by name" "$(said)" "14 $number"
}

@test "sqlite3: two sessions that create one database both write to it" {
    within 60 python3 - <<'E'
import os, sqlite3
opened, go_on = os.pipe(), os.pipe()
if (child := os.fork()) == 0:
    os.setsid()
    db = sqlite3.connect("db", isolation_level=None)
    os.write(opened[1], b".")
    os.read(go_on[0], 1)
    assert db.execute("select v from t").fetchall() == [(1,)]
    db.execute("insert into t values(2)")
    os._exit(0)
os.read(opened[0], 1)
db = sqlite3.connect("db", isolation_level=None)
db.executescript("create table t(v); insert into t values(1)")
os.write(go_on[1], b".")
assert os.waitpid(child, 0)[1] == 0
assert db.execute("select v from t").fetchall() == [(1,), (2,)]
E
}

@test "three processes add to one mailbox, and no mail is lost" {
    within 120 python3 -B "$BATS_TEST_DIRNAME/../programs/mailboxes.py" 3 "$T"
}

@test "a symbolic link that is replaced is never missing" {
    put target v
    ln -s target link
    touch "$S/go-on"
    actor_start A
    actor_start Z setsid
    actor_begin Z while "$S/go-on" get link
    for _ in {1..150}; do
        A symlink target new
        A rename new link
    done
    rm "$S/go-on"
    actor_end Z
}

@test "a thread that keeps a file open reads what it has committed through another descriptor" {
    put f first
    actor_start A
    A open 3 f r
    A pread 3 0 100
    put f one
    A open 4 f wa
    A write 4 ' two'
    A close 4
    A pread 3 0 100
    same content "$(said)" 'one two'
}

# ---- Failures are told ----

commits_fail() {
    needs_quorumfs
    needs_failpoints
    touch "$QFS_ROOT/fail"
}

@test "after a commit has failed that the holder did not ask for, write, unlock and close fail" {
    put f 'old old'
    actor_start A
    A open 3 f +
    A flock 3 x
    commits_fail
    A pwrite 3 0 new
    expect_log 'commit of ".*/f" .* failed: timed out' # after a second of rest
    rm "$QFS_ROOT/fail"
    A fails ETIMEDOUT pwrite 3 4 new
    A fails ETIMEDOUT ftruncate 3 5
    A fails ETIMEDOUT flock 3 u
    A fails ETIMEDOUT close 3
    holds f 'old old'
    flock -n f true
}

@test "the last process that was given a descriptor is told that its commit has failed" {
    put f ''
    actor_start A
    A open 3 f w
    actor_fork A B
    A close 3
    B write 3 text
    commits_fail
    B fails ETIMEDOUT close 3
    expect_log 'commit of ".*/f" .* failed: timed out'
}

@test "a truncation is committed by its close, also when the process has the file open twice" {
    put f old
    actor_start A
    A open 3 f w
    A open 4 f wt
    commits_fail
    A fails ETIMEDOUT close 4
    expect_log 'commit of ".*/f" .* failed: timed out'
}

@test "the commands of a script that was given a descriptor still make one revision" {
    expect_revisions 1 'python3 -c "
import subprocess
with open(\"f\", \"w\") as f:
    child = subprocess.Popen([\"sh\", \"-c\", \"read x; /bin/echo a; /bin/echo b; :\"],
                             stdin=subprocess.PIPE, stdout=f)
child.communicate()"; cat f'
    holds f 'a\nb\n'
}

# bats test_tags=slow
@test "a shell that is killed together with its command publishes nothing" {
    local group
    needs_quorumfs
    put f old
    for _ in {1..100}; do
        setsid sh -c '{ sh -c "echo half; : >$0; exec sleep 1000"; :; } >f' "$S/begun" 3>&- &
        group=$!
        wait_until 10 test -e "$S/begun"
        kill -9 -- "-$group"
        wait "$group" || true
        rm "$S/begun"
        holds f old
    done
}

# ---- Writers with many descriptors ----

# with_sockets TEXT: runs Python that has the functions put() and sockets().
with_sockets() {
    within 120 python3 -c '
import os, resource, socket, subprocess, time
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
def put():
    begun = time.monotonic()
    fd = os.open("f", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(fd, b"v")
    os.close(fd)
    return time.monotonic() - begun
def sockets():
    return [socket.socket(socket.AF_UNIX) for _ in range(3000)]
'"$1"
}

@test "a process with thousands of sockets commits by its last close, not by that of a copy" {
    needs_quorumfs
    with_sockets '
held = sockets()
put()
fd = os.open("f", os.O_WRONLY | os.O_TRUNC)
os.write(fd, b"first ")
copy = os.dup(fd)
os.close(fd)
assert subprocess.check_output(["orphan", "cat", "f"]) == b"v"
os.write(copy, b"second")
os.close(copy)
assert open("f").read() == "first second"'
}

# bats test_tags=timed
@test "a put costs such a process little more than one without sockets" {
    [[ ${QFS_TEST_FAILPOINTS-} != *fs.call.forbidden* ]] || skip "the daemon cannot see which descriptor is closed, and searches them all"
    with_sockets '
few, many = [], []
for _ in range(9):
    few += [put() for _ in range(20)]
    held = sockets()
    many += [put() for _ in range(20)]
    del held
assert min(many) < 4 * min(few), (min(few), min(many))'
}
