# What a program reads is one version of a file, and the size that it is told is that version's: whoever writes, in whatever session, and however long
# the file is kept open.
load ../lib/harness
setup_file() { may_stop_timed_commits && mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

# ---- Beside a writer ------------------------------------------------------------------------------------------------------------------

@test "programs of the writer's own session see the old version until it closes" {
    needs_quorumfs
    put conf 'COLOR=blue\nSIZE=10\n'
    actor_start A
    A open 3 conf wt
    A write 3 COLOR=r
    same sourced "$(. ./conf && echo "$COLOR $SIZE")" 'blue 10'
    same size "$(stat -c %s conf)" 19
    same archived "$(tar cf - conf | tar xOf -)" "$(printf 'COLOR=blue\nSIZE=10')"
    [ -s conf ]
    A write 3 ed
    same sourced "$(. ./conf && echo "$COLOR")" blue
    A close 3
    same sourced "$(. ./conf && echo "$COLOR")" red
}

@test "who makes a file and hands its name to other programs lets them see what was written so far" {
    within 60 python3 -c '
import fcntl, os, subprocess, tempfile
def ask(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout
def plain():
    return open("plain", "w")
def locked():
    f = open("locked", "w")
    fcntl.flock(f, fcntl.LOCK_EX)
    return f
def synced():
    f = open("synced", "w")
    f.write("sync ")
    f.flush()
    os.fsync(f.fileno())
    return f
for make in plain, locked, synced, lambda: tempfile.NamedTemporaryFile("w", dir="."):
    with make() as f:
        for part in "one ", "two ":
            f.write(part)
            f.flush()
            size, text = f.tell(), ask("cat", f.name)
            assert text.endswith(part.encode()) and len(text) == size, (f.name, text)
            assert os.stat(f.name).st_size == size, (f.name, os.stat(f.name))
            assert int(ask("stat", "-c", "%s", f.name)) == size, f.name
            assert ask("sh", "-c", "tar cPf - $0 | tar xPOf -", f.name) == text, f.name'
}

@test "a writer is told the size of what it has written, and where its end is" {
    put f 'a long old content'
    python3 -c '
import os
f = os.open("f", os.O_RDWR | os.O_TRUNC)
os.write(f, b"abc")
assert os.fstat(f).st_size == 3, os.fstat(f)
assert os.lseek(f, 0, os.SEEK_END) == 3
os.write(f, b"def")
assert os.pread(f, 100, 0) == b"abcdef"
os.ftruncate(f, 5)
assert os.fstat(f).st_size == 5, os.fstat(f)
os.close(f)
assert open("f").read() == "abcde"'
}

@test "a child that writes to its parent's file finds the end" {
    put f 'a long old content'
    x 'exec 3<>f; : >f; printf abc >&3; python3 -c "
import os
assert os.fstat(3).st_size == 3, os.fstat(3)
assert os.lseek(3, 0, os.SEEK_END) == 3
os.write(3, b\"def\")"; exec 3>&-'
    holds f abcdef
}

# bats test_tags=slow
@test "threads of one process read whole versions while others of it write in place" {
    needs_quorumfs
    put f "$(printf 'a%.0s' {1..50})"
    within 60 python3 -c '
import os, threading, time
stop, torn, reads = False, 0, 0
def write():
    i = 0
    while not stop:
        i += 1
        f = os.open("f", os.O_WRONLY | os.O_TRUNC)
        os.write(f, b"%c" % (97 + i % 26) * (i * 37 % 3000 + 1))
        os.close(f)
w = threading.Thread(target=write)
w.start()
for i in range(4000):
    f = os.open("f", os.O_RDONLY)
    n = os.fstat(f).st_size
    data = os.read(f, n)
    torn += len(data) != n or len(set(data)) != 1 or os.read(f, 1) not in (b"", data[:1])
    os.close(f)
stop = True
w.join()
assert torn == 0, "%d torn" % torn'
}

# With `reads = cached` the kernel answers a stat without a lock, and quorumfs-rare(7) has the race
# that follows. It ends with the first answer that the kernel takes after the writer's open. So
# there a stat counts only if it lies between the writer's fstat and the end of its close.
# bats test_tags=slow
@test "who asks for the size all the time is never told one that a writer has not committed" {
    needs_quorumfs
    local rounds=$(rounds_of 100 2000)
    no_timed_commits
    [[ ${QUORUMFS_READS-} == cached && -z ${QUORUMFS_FAILPOINTS-}${QFS_TEST_FAILPOINTS-} ]] || rounds=100 # the kernel may keep nothing, and then each stat is a request
    put f "$(printf 'a%.0s' {1..50})"
    within 60 python3 -c '
import mmap, os, sys
is_cached = os.environ.get("QUORUMFS_READS") == "cached"
phase = memoryview(mmap.mmap(-1, 8)).cast("q") # odd while the writer has the file open
def size():
    before, seen = phase[0], os.stat("f").st_size
    return seen if not is_cached or (before % 2 and before == phase[0]) else 50
def write():
    for flags, more in [(os.O_TRUNC, 50), (os.O_APPEND, 7), (0, 57)] * int(sys.argv[1]):
        f = os.open("f", os.O_WRONLY | flags)
        if is_cached:
            os.fstat(f)
        phase[0] += 1
        os.write(f, b"a" * more)
        os.ftruncate(f, 50)
        os.close(f)
        phase[0] += 1
        for _ in range(100):
            os.stat("f") # from here on the kernel keeps the attributes
writer = os.fork()
if not writer:
    write()
    os._exit(0)
sizes, ended = set(), (0, 0)
while not ended[0]:
    sizes.update(size() for _ in range(1000))
    ended = os.waitpid(writer, os.WNOHANG)
assert ended[1] == 0, ended
assert sizes == {50}, sizes' "$rounds"
}

# ---- Files that stay open ---------------------------------------------------------------------------------------------------------------

@test "who keeps a file open and asks for its size reads what is there now" {
    put page 'the first page, which is long\n'
    actor_start A
    A open 3 page r
    A read 3 100
    put page 'v2\n'
    A size 3
    same size "$(said)" 3
    A pread 3 0 3
    same page "$(said)" 'v2\n'
    put page 'the third page, which is long, too\n'
    A size 3
    same size "$(said)" 35
    A pread 3 0 35
    same page "$(said)" 'the third page, which is long, too\n'
}

@test "a file that was replaced has its last size, although another program has a longer version open" {
    put f 'the long version'
    actor_start A
    actor_start B
    A open 3 f r
    put f short
    B open 3 f r
    put new other
    mv new f
    B size 3
    same size "$(said)" 5
    B read 3 100
    same content "$(said)" short
}

@test "after a lock has ended, a read gets the version whose size fstat has told" {
    needs_quorumfs
    put f short
    actor_start A
    A open 3 f r
    A flock 3 s
    A flock 3 u
    A size 3
    same size "$(said)" 5
    put f 'the long version'
    A read 3 5
    same content "$(said)" short
}

@test "after a lock has ended, a read gets what its thread has committed by another descriptor" {
    put f old
    actor_start A
    A open 3 f r
    A flock 3 s
    A flock 3 u
    A open 4 f wa
    A write 4 er
    A close 4
    A read 3 100
    same content "$(said)" older
}

@test "who goes back to the begin sees what is there now" {
    put f 'one\n'
    actor_start A
    A open 3 f r
    A read 3 100
    same first "$(said)" 'one\n'
    put f 'two, longer\n'
    A pread 3 0 100
    same again "$(said)" 'two, longer\n'
}

@test "tail -f goes on over a log that is copied and emptied" {
    local tail
    seq 3 >log
    tail -n +1 -s 0.1 -f log >"$S/out" 2>"$S/err" &
    tail=$!
    wait_until 10 grep -q 3 "$S/out"
    cp log log.1
    : >log
    wait_until 10 grep -q truncated "$S/err"
    echo new >>log
    wait_until 10 grep -q new "$S/out"
    echo newer >>log
    wait_until 10 grep -q newer "$S/out"
    kill $tail
    same lines "$(tr '\n' ' ' <"$S/out")" '1 2 3 new newer '
}

# ---- Times -----------------------------------------------------------------------------------------------------------------------------

@test "a file has the times that its writer was told before it closed it" {
    python3 -c '
import os, time
compared = 0
for i in range(30):
    for name, flags in (("new%d" % i, os.O_CREAT), ("old", os.O_CREAT), ("old", os.O_TRUNC), ("only%d" % i, os.O_CREAT | os.O_EXCL)):
        began = time.monotonic()
        f = os.open(name, os.O_WRONLY | flags)
        os.write(f, b"x")
        a = os.fstat(f)
        os.close(f)
        if time.monotonic() - began >= 2: continue # after two seconds the commit counts
        b = os.stat(name)
        assert (a.st_mtime_ns, a.st_ctime_ns) == (b.st_mtime_ns, b.st_ctime_ns), (name, a, b)
        compared += 1
assert compared'
}

# bats test_tags=long
@test "git finds a fresh clone unchanged" {
    git init -q g
    (cd g && for i in $(seq 20); do echo "$i" >"f$i"; done && git add . && git -c user.name=a -c user.email=a@b commit -qm 1)
    for i in $(seq 10); do
        git clone -q g h
        git -C h diff-files --quiet || fail "clone $i: files count as changed"
        rm -rf h
    done
}

@test "a file that was written to long before it is closed is changed when it is closed" {
    needs_quorumfs
    put f old
    python3 -c '
import os, time
f = os.open("f", os.O_WRONLY | os.O_TRUNC)
os.write(f, b"x")
time.sleep(2.2) # after two seconds the commit counts
before = time.time_ns()
os.close(f)
assert os.stat("f").st_mtime_ns >= before'
}

# ---- The order of one program's calls ------------------------------------------------------------------------------------------------------

@test "a truncation comes after what its program wrote before, through whichever descriptor" {
    python3 -c '
import os
def begin():
    with open("t", "w") as f: f.write("0123456789")
    f = os.open("t", os.O_RDWR)
    os.write(f, b"ABCDEFGHIJKL")
    return f
def ends(f, text):
    os.close(f)
    seen = open("t").read()
    assert seen == text, (seen, text)
f = begin(); os.truncate("t", 3); assert os.fstat(f).st_size == 3, os.fstat(f); ends(f, "ABC")
f = begin(); g = os.open("t", os.O_RDWR); os.ftruncate(g, 4); os.close(g); ends(f, "ABCD")
f = begin(); g = os.open("t", os.O_RDWR | os.O_TRUNC); os.write(g, b"z"); os.close(g); ends(f, "z")
f = begin(); os.truncate("t", 0); ends(f, "")
f = begin(); os.close(os.open("t", os.O_WRONLY | os.O_TRUNC)); os.pwrite(f, b"x", 0); ends(f, "x")'
}

@test "a program that sends two outputs to one file publishes no empty one" {
    put f old
    expect_revisions 1 'sh -c "echo out; echo err >&2" >f 2>&1'
    holds f 'out\nerr\n'
    put f old
    expect_revisions 1 'sh -c "echo out" >f 2>f'
    holds f 'out\n'
    put f old
    x 'exec 3>f 4>f; [ "$(setsid -w cat f)" = old ]; rc=$?; echo v >&3; exec 3>&- 4>&-; exit $rc'
    holds f 'v\n'
}

@test "sendfile has the old content while somebody writes the new one" {
    needs_quorumfs
    put f 'old\n'
    actor_start A
    A open 3 f wt
    for _ in 1 2; do
        same sent "$(busybox cat f)" old
        A write 3 n
    done
    A close 3
    holds f nn
}

@test "a part of a file that has grown and is not saved is copied" {
    python3 -c '
import os
open("c", "wb").write(b"a" * 20000)
f = os.open("c", os.O_RDWR)
os.pwrite(f, b"b" * 500, 20000)
g = os.open("o", os.O_RDWR | os.O_CREAT)
assert os.copy_file_range(f, g, 1000, 100, 0) == 1000
os.close(f)
os.close(g)
assert open("o", "rb").read() == b"a" * 1000'
}
