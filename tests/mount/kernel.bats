#!/usr/bin/env bats
# What older kernels, preemption and Yama once broke. These tests pass on every kernel; a guest runs
# them on Debian's. Failpoints make any kernel behave like one that lacks a feature.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    started=()
    enter_test
}
teardown() {
    [ ${#started[@]} = 0 ] || kill -9 "${started[@]}" 2>/dev/null || true
    leave_test
}

# with_failpoints LIST: the daemon starts anew with these, and the test goes on in its directory.
with_failpoints() {
    needs_failpoints
    daemon_stop
    QUORUMFS_FAILPOINTS=$1 daemon_start
    cd "$T" || return 1
}

size_and_content_agree() {
    within 60 python3 -B "$BATS_TEST_DIRNAME/sizes.py"
    put a '0123456789\n'
    same "size by an inherited descriptor" \
        "$(x 'exec 3<>a; echo more than before it had >&3; stat -c %s - <&3')" 24
    put a '0123456789\n'
    same "sizes by name, for a child and a stranger" \
        "$(x 'exec 3<>a; echo more than before it had >&3; stat -c %s a; orphan stat -c %s a; :' | xargs)" '24 11'
}

shell_puts_are_atomic() {
    put f 'old\n'
    in_bash_and_dash expect_revisions 1 'echo new > f'
    in_bash_and_dash expect_revisions 1 'exec 3>f; echo a >&3; echo b >&3; exec 3>&-'
    # shellcheck disable=SC2016
    run x 'exec 3>f; echo half >&3; kill -9 $$'
    holds f 'a\nb\n'
}

@test "size and content belong together" {
    size_and_content_agree
}

@test "a shell's put is one revision, and a killed one publishes nothing" {
    shell_puts_are_atomic
}

@test "a watched file that a rename replaces gets IN_DELETE_SELF" {
    put f old
    put g new
    watch "$S/events" -m -e delete_self --format %e f
    mv g f
    wait_until 10 grep -q DELETE_SELF "$S/events"
    holds f new
    same "the replayer's name" "$(find "$MNT" -maxdepth 1 -name '---*')" ''
}

@test "so does one that a transaction replaces" {
    put f old
    put g new
    watch "$S/events" -m -e delete_self --format %e f
    mkdir "$MNT/.quorum/txn/t"
    mv "$MNT/.quorum/txn/t/tree/${T##*/}/"{g,f}
    echo >"$MNT/.quorum/txn/t/commit"
    wait_until 10 grep -q DELETE_SELF "$S/events"
    holds f new
    rmdir "$MNT/.quorum/txn/t" || true
}

# While sendfile waits for an event it holds the pipe's lock, and the consumer gets no line.
@test "a stream that busybox cat copies into a pipe gives each event at once" {
    local i cat
    mkfifo "$S/pipe"
    busybox cat "$MNT/.quorum/since/$(rev)/${T##*/}/.events" >"$S/pipe" 3>&- &
    cat=$!
    started+=("$cat")
    exec 8<"$S/pipe"
    for i in 1 2 3; do
        waits "$cat"
        put "f$i" v
        waits "$cat"
        within 30 head -n 1 <&8 | grep -q "f$i"
    done
    exec 8<&-
}

@test "size and content belong together when callers are slow to sleep" {
    with_failpoints fs.call.awake=half
    size_and_content_agree
}

@test "they do when Yama hides the system calls of callers" {
    with_failpoints fs.call.forbidden=error
    size_and_content_agree
}

@test "they do for 32-bit programs and io_uring, also where the kernel keeps names" {
    with_failpoints fs.call.foreign=error
    within 60 python3 -B "$BATS_TEST_DIRNAME/sizes.py"
}

@test "with Yama, a reader gets all that its process has committed, not the part before an fstat" {
    with_failpoints fs.call.forbidden=error
    put f old
    within 60 python3 -c '
import os
reader, writer = os.open("f", os.O_RDONLY), os.open("f", os.O_WRONLY | os.O_TRUNC)
os.write(writer, b"half")
assert os.fstat(writer).st_size == 4
os.write(writer, b" and half")
os.close(writer)
seen = os.read(reader, 100)
assert seen == b"half and half", seen'
}

@test "with Yama, copy_file_range refuses a piece only if its source has been shorter" {
    with_failpoints fs.call.forbidden=error
    put f 'twenty bytes of text'
    actor_start A
    actor_start B setsid
    A open 3 f r
    A open 4 f r
    A open 9 copy wct
    x 'printf more >>f'
    A copy 3 9 5
    B open 3 f wt
    A open 5 f r
    B write 3 short
    A fails EINVAL copy 4 9 5
    A fails EINVAL copy 5 9 5
    B close 3
}

@test "puts are atomic when fdinfo has no inode numbers" {
    with_failpoints fs.fdinfo.old=error
    shell_puts_are_atomic
}

@test "watchers hear of changes when openat2 is refused" {
    with_failpoints replayer.openat2=error
    local tree=$MNT/.quorum/txn/t/tree/${T##*/}/a/b
    mkdir -p a/b
    put a/b/changed old
    put a/b/removed old
    watch "$S/events" -m -e create,close_write,delete --format '%e %f' a/b
    mkdir "$MNT/.quorum/txn/t"
    echo v >"$tree/changed"
    echo v >"$tree/new"
    rm "$tree/removed"
    echo >"$MNT/.quorum/txn/t/commit"
    wait_until 10 grep -q 'CLOSE_WRITE,CLOSE changed' "$S/events"
    wait_until 10 grep -q 'CREATE new' "$S/events"
    wait_until 10 grep -q 'DELETE removed' "$S/events"
    rmdir "$MNT/.quorum/txn/t" || true
}

@test "health names what is lost when the replayer lacks its system calls" {
    with_failpoints fs.features.old=error
    expect_log 'kernel: inotify may miss changes'
    grep -q 'inotify may miss changes' "$MNT/.quorum/health"
}

@test "appends beside another lock owner are stored once, and a private mapping gets them" {
    within 60 python3 - <<'END'
import fcntl, mmap, os, struct
def lock(fd, byte):
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, byte, 1, 0))
with open("f", "wb") as new:
    new.write(expected := b"..")
lock(os.open("f", os.O_RDWR), 0)
for flags in os.O_APPEND, os.O_APPEND | os.O_SYNC:
    lock(fd := os.open("f", os.O_RDWR | flags), 1)
    for piece in b"a", b"b" * 5000, b"c":
        assert os.write(fd, piece) == len(piece)
        expected += piece
        with mmap.mmap(fd, 0, mmap.MAP_PRIVATE) as mapping:
            assert mapping[:] == expected
    os.close(fd)
    assert open("f", "rb").read() == expected
END
}
