#!/usr/bin/env bats
# Programs that read by sendfile(2) or splice(2), or under a shared flock, get one version.
load ../lib/harness
setup_file() { may_stop_timed_commits && mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

senders() { within 60 python3 "$BATS_TEST_DIRNAME/senders.py" "$@"; }

@test "copiers and servers get one version, whatever a writer does after their open" {
    needs_calls
    no_timed_commits
    senders disturb f by_sendfile by_splice by_server
}

@test "copiers do so also if Yama hides their calls, and servers still get the file" {
    needs_calls
    needs_failpoints
    no_timed_commits
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.call.forbidden=error daemon_start
    senders disturb "$T/f" by_sendfile by_splice
    printf value >"$T/f"
    same contents "$(senders print "$T/f")" 'value value value'
    daemon_stop
    daemon_start
}

at_rest() { within 600 python3 "$BATS_TEST_DIRNAME/at_rest.py" "$MNT" "${T#"$MNT/"}"; }

@test "no call fails on a file at rest, in the tree and in the views, whatever came before" {
    needs_calls
    at_rest
}

@test "nor does one that Yama hides" {
    needs_calls
    needs_failpoints
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.call.forbidden=error daemon_start
    at_rest
    daemon_stop
    daemon_start
}

# With O_DIRECT, each kernel copies by plain reads, as those before 6.5 always do.
@test "a copy into a transaction is not cut at the size of a newer version" {
    needs_calls
    mkdir "$MNT/.quorum/txn/cut"
    put f 'a long content'
    within 60 python3 - "$MNT/.quorum/txn/cut/tree/copy" <<'END'
import errno, os, subprocess, sys
source, target = os.open("f", os.O_RDONLY | os.O_DIRECT), os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
subprocess.run("printf short >f; cat f", shell=True, start_new_session=True, check=True)
try:
    os.copy_file_range(source, target, 999)
except OSError as error:
    assert error.errno == errno.EINVAL
    os.write(target, os.read(source, 999))
assert (copy := os.pread(target, 999, 0)) in (b"a long content", b"short"), copy
END
    rmdir "$MNT/.quorum/txn/cut"
}

@test "a read by io_uring into a large buffer gets each byte once" {
    local q=$MNT/.quorum t=${T#"$MNT/"} size files=(f large)
    put f 'value\n'
    head -c 9000 /dev/urandom >large
    run uring 1 f
    ((status != 77)) || skip "this kernel forbids io_uring"
    if [ "$QFS_TEST_ON" = quorumfs ]; then
        mkdir "$q/txn/uring"
        files+=("$q"/{"local/$t/f","txn/uring/tree/$t/f","at/$(rev)/$t/f",revision})
    fi
    for size in 9000 18000 70001; do cmp <(uring $size "${files[@]}") <(cat "${files[@]}"); done
    [ "$QFS_TEST_ON" != quorumfs ] || rmdir "$q/txn/uring"
}

@test "a program that gives up beside a writer is named once, and one that goes on is not" {
    needs_calls
    linux_is_at_least 6.5 || skip "this kernel splices by plain reads"
    ! linux_is_at_least 7.4 || skip "this kernel splices by plain reads"
    put f value
    actor_start A setsid
    A open 3 f wt
    A write 3 half
    same busybox "$(busybox cat f)" value
    ln -s "$(command -v python3)" "$S/impatient"
    for _ in 1 2; do
        fails_with 'Invalid argument' "$S/impatient" -c 'import os
os.sendfile(os.pipe()[1], os.open("f", os.O_RDONLY), None, 99)'
    done
    A close 3
    expect_log "\(impatient\) gave up reading \"${T#"$MNT"}/f\".*: replace the file by rename"
    same lines "$(grep -c "gave up reading \"${T#"$MNT"}/" "$MNT.log")" 1
}

@test "a page in a socket keeps its bytes when the file becomes shorter" {
    local file
    needs_calls
    for file in f "$MNT/.quorum/local/${T#"$MNT/"}/f"; do
        put f 'a long content'
        within 60 python3 - "$file" <<'END'
import os, socket, subprocess, sys
fd, (near, far) = os.open(sys.argv[1], os.O_RDONLY), socket.socketpair()
count = os.sendfile(near.fileno(), fd, 0, 99)
subprocess.run([os.environ["QUORUMFS"], "put", "f", "short"], check=True)
assert os.stat(sys.argv[1]).st_size in (5, 6)
assert (sent := far.recv(count)) == b"a long content", sent
END
    done
}

@test "a descriptor that has been idle since an older version gets no page of a newer one" {
    needs_calls
    within 60 python3 - f "$MNT/.quorum/local/${T#"$MNT/"}/f" <<'END'
import ctypes, os, socket, subprocess, sys, time
near, far = socket.socketpair()
def write(data): subprocess.run(["setsid", "dd", "of=f", "status=none"], input=data, check=True)
def send(fd, offset): return far.recv(os.sendfile(near.fileno(), fd, offset, 9000))
def is_cached(fd):  # by cachestat(2); a kernel without it splices by plain reads
    page, found = (ctypes.c_uint64 * 2)(0, 1), (ctypes.c_uint64 * 5)()
    return ctypes.CDLL(None).syscall(451, fd, page, found, 0) == 0 and found[0]
for path in sys.argv[1:]:
    write(b"a" * 9000)
    idle = os.open(path, os.O_RDONLY)
    assert os.read(idle, 9999) == b"a" * 9000
    write(b"b" * 9000)
    assert subprocess.check_output(["busybox", "cat", path]) == b"b" * 9000
    deadline = time.monotonic() + 30
    while is_cached(idle):
        assert time.monotonic() < deadline, "the page stays"
        os.sched_yield()
    assert send(idle, 1) in (b"a" * 8999, b"b" * 8999)
END
}

@test "a sendfile that a full socket has stopped goes on with its version after a stat" {
    needs_calls
    needs_linux 6.5 "request by which a sendfile shows itself"
    within 60 python3 - <<'END'
import os, socket, subprocess
def write(data): subprocess.run(["setsid", "dd", "of=f", "status=none"], input=data, check=True)
write(b"a" * 9000)
fd, (near, far) = os.open("f", os.O_RDONLY), socket.socketpair()
near.setblocking(False)
sent = far.recv(os.sendfile(near.fileno(), fd, 0, 5000))
try:
    while near.send(b"-" * 4096): pass
except BlockingIOError:
    pass
try:
    raise AssertionError(os.sendfile(near.fileno(), fd, 5000, 4000))
except BlockingIOError:
    pass
write(b"b" * 9000)
os.fstat(os.open("f", os.O_RDONLY))  # for another request
near, far = socket.socketpair()
sent += far.recv(os.sendfile(near.fileno(), fd, 5000, 4000))
assert sent == b"a" * 9000, sent.count(b"b")
END
}

@test "a server's sendfile commits nothing and ends no lock" {
    needs_calls
    put f value
    within 60 python3 - <<'END'
import fcntl, os, socket, subprocess
fd, (near, far) = os.open("f", os.O_RDWR), socket.socketpair()
fcntl.lockf(fd, fcntl.LOCK_EX)
os.ftruncate(fd, 0)
os.write(fd, b"half")
assert far.recv(os.sendfile(near.fileno(), fd, 0, 99)) == b"half"
other = """import fcntl, os
try: fcntl.lockf(os.open("f", os.O_RDWR), fcntl.LOCK_EX | fcntl.LOCK_NB)
except BlockingIOError: print(open("f").read())"""
assert subprocess.check_output(["orphan", "python3", "-c", other]) == b"value\n"
END
}

@test "an O_TRUNC removes what the lock's holder had not committed at the OPEN" {
    : >f
    actor_start A
    A open 3 f +
    A lock 3 w
    A write 3 old
    A open 4 f +t
    A close 4
    A close 3
    holds f ''
}

@test "truncate(2) right after an open is no O_TRUNC, also if the kernel keeps names" {
    local reads
    needs_calls
    for reads in cached leased; do
        daemon_stop
        daemon_start --reads $reads
        cd "$T"
        put f old
        actor_start A setsid
        A open 3 f w
        A truncate f 0
        others_see f ''
        A exit
    done
}

@test "a copy by splice that can turn to read gets one version" {
    needs_calls
    put f 10.0.0.7:80
    within 60 python3 - <<'END'
import errno, os, subprocess
fd, (out, into) = os.open("f", os.O_RDONLY), os.pipe()
def piece():
    try:
        return os.read(out, os.splice(fd, into, 4096))
    except OSError as error:
        assert error.errno == errno.EINVAL
        return os.read(fd, 4096)
seen = piece()
subprocess.run("printf 192.168.100.200:8080 >f", shell=True, start_new_session=True, check=True)
seen += piece()
assert seen == b"10.0.0.7:80", seen
END
}

@test "the views whose files can change treat splice and sendfile as the tree does" {
    local q=$MNT/.quorum t=${T#"$MNT/"} file
    try_splice() {
        within 60 python3 -c 'import os
try: print(os.splice(0, os.pipe()[1], 99))
except OSError as error: print(error, os.read(0, 99))' <"$1"
    }
    put f value
    mkdir "$q/leases/w" "$q/txn/t"
    echo 600 >"$q/leases/w/ttl"
    put "$q/leases/w/keys/k" value
    for file in "local/$t/f" leases/w/keys/k "txn/t/tree/$t/f"; do
        same "splice of $file" "$(try_splice "$q/$file")" "$(try_splice f)"
        same "sendfile of $file" "$(senders print "$q/$file")" 'value value value'
    done
    rmdir "$q/leases/w" "$q/txn/t"
}

@test "sendfile into a socket, a splice with an offset, and a mapping are served, also after a refusal" {
    put f value
    same busybox "$(busybox cat f)" value
    within 60 python3 - <<'END'
import contextlib, mmap, os, socket
(out, into), (near, far) = os.pipe(), socket.socketpair()
for copy in (lambda: os.write(into, far.recv(os.sendfile(near.fileno(), fd, 0, 99))),
             lambda: os.splice(fd, into, 99, 0),
             lambda: os.write(into, mmap.mmap(fd, 0, mmap.MAP_PRIVATE))):
    fd = os.open("f", os.O_RDONLY)
    with contextlib.suppress(OSError):
        os.splice(fd, os.pipe()[1], 99)
    os.lseek(fd, 0, os.SEEK_SET)
    assert os.read(out, copy()) == b"value"
END
}

@test "a reader under a shared flock moves at the grant, and then keeps its version" {
    put f before
    actor_start A setsid
    A open 3 f r
    put f 10.0.0.7:80
    A flock 3 s
    same start "$(A read 3 4 && said)" 10.0
    put f 192.168.100.200:8080
    A open 4 f r
    A flock 4 s
    same rest "$(A read 3 99 && said)" .0.7:80
    for _ in 1 2; do same end "$(A read 3 99 && said)" ''; done
    same "from the start" "$(A pread 3 0 99 && said)" 192.168.100.200:8080
}

@test "a read that does not continue its last one gets the newest bytes" {
    put f 0123456789
    actor_start A setsid
    A open 3 f r
    A flock 3 s
    same first "$(A pread 3 4 2 && said)" 45
    for new in ab cd; do
        printf %s $new | dd of=f bs=1 seek=4 conv=notrunc status=none
        same again "$(A pread 3 4 2 && said)" $new
    done
    put f replaced
    same start "$(A pread 3 0 99 && said)" replaced
    put f 'a longer content'
    A open 4 copy wc
    A seek 3 9
    A copy 3 4 7
    A close 4
    holds copy content
}

@test "it still sees what its own process writes" {
    put f 0123456789
    within 60 python3 - <<'END'
import fcntl, os
reader = os.open("f", os.O_RDONLY)
fcntl.flock(reader, fcntl.LOCK_SH)
assert os.read(reader, 2) == b"01"
writer = os.open("f", os.O_WRONLY)
os.pwrite(writer, b"ab", 2)
assert os.read(reader, 2) == b"ab"
os.pwrite(writer, b"cd", 4)
os.close(writer)
assert os.read(reader, 2) == b"cd"
END
}

@test "a look at the caller that hangs holds up neither the read nor a stop" {
    needs_failpoints
    put f value
    daemon_stop
    touch "$S/hold"
    QUORUMFS_FAILPOINTS=fs.splice.look=hold:$S/hold daemon_start
    same content "$(within 30 busybox cat "$T/f")" value
    daemon_stop
    daemon_start
}
