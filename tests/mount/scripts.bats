#!/usr/bin/env bats
# What scripts and programs without locks get: the order of their writes, and what a kill leaves.
# shellcheck disable=SC2016
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    started=()
    enter_test
}
teardown() {
    [ ${#started[@]} = 0 ] || kill "${started[@]}" 2>/dev/null || true
    leave_test
}

@test "IN_MODIFY follows the commit if a program has read the old content" {
    put f old
    watch "$S/events" -m -e modify,close_write,create --format '%e %f' .
    actor_start A
    A open 3 f wt
    A write 3 new
    others_see f old
    mkdir before
    A close 3
    wait_until 10 bash -c 'sed -n "/before/,\$p" "$0" | grep -q MODIFY' "$S/events"
    wait_until 10 grep -q CLOSE_WRITE "$S/events"
}

@test "also of new files that a watcher has looked for in vain, so that the kernel forgets them" {
    watch "$S/events" -m -e modify,create --format '%e %f' .
    within 60 python3 -c '
import os, subprocess
names = [f"f{i}" for i in range(40)]
fds = [os.open(name, os.O_WRONLY | os.O_CREAT) for name in names]
for fd in fds:
    os.write(fd, b"new")
assert subprocess.run(["orphan", "cat", *names], capture_output=True).stdout == b""
os.mkdir("before")
for fd in fds:
    os.close(fd)'
    becomes "files with IN_MODIFY" 40 \
        bash -c 'sed -n "/before/,\$p" "$0" | grep MODIFY | sort -u | wc -l' "$S/events"
}

@test "a descriptor that has written finds the end of the newest version" {
    put f 'H0 '
    actor_start A setsid
    A open 3 f +
    x "printf 'theirs ' >> f"
    A write 3 H1
    A size 3
    same size "$(said)" 10
    A append 3 'mine '
    A pread 3 0 99
    same content "$(said)" 'H1 theirs mine '
    A close 3
    holds f 'H1 theirs mine '
}

@test "a stat chooses the version of the next read only for a moment" {
    put f v1
    within 60 python3 -c '
import os, subprocess, time
fd = os.open("f", os.O_RDONLY)
os.pread(fd, 99, 0)
os.stat("f")
moment = time.monotonic() + 0.2
subprocess.run("printf v2 > f", shell=True, check=True)
time.sleep(max(0, moment - time.monotonic()))
assert os.pread(fd, 99, 0) == b"v2"'
}

@test "two descriptors of one process append in the order of their writes" {
    put f ''
    actor_start A
    A open 3 f wa
    A open 4 f wa
    A write 3 1
    A write 4 2
    A write 3 3
    A close 4
    A close 3
    holds f 123
}

@test "a step may open the output of its script anew" {
    put f 'old\n'
    in_bash_and_dash expect_revisions 1 '{ echo key | dd of=/dev/stdout status=none; :; } > f'
    holds f 'key\n'
}

@test "what a step appends joins the unfinished content of its script" {
    put f 'old\n'
    expect_revisions 1 '{ echo a; echo b | tee -a f >/dev/null; orphan grep -q old f; } > f'
    holds f 'a\nb\n'
}

@test "an O_TRUNC that another writer has overtaken is void, and one before a chmod is not" {
    put f 'old\n'
    actor_start A setsid
    A open 3 f wt
    A open 4 new wct
    put f 'put\n'
    put new 'put\n'
    A close 3
    A close 4
    holds f 'put\n'
    holds new 'put\n'
    A open 3 f wt
    chmod 600 f
    A close 3
    holds f ''
}

@test "sync and mv commit what their script has written" {
    run x 'exec 3> f; echo new >&3; sync f; kill -9 $$'
    holds f 'new\n'
    x 't=$(mktemp -p .); exec 3> $t; echo newer >&3; mv $t f; orphan grep -q newer f'
}

@test "the child of a killed writer publishes no mixture, and the drop is logged and counted" {
    local before
    before=$(setting_of "$MNT/.quorum/status" dropped_writes)
    put f 'old1\nold2\n'
    actor_start A
    A open 3 f wt
    A write 3 $'new1\n'
    actor_fork A B
    actor_signal A TERM
    B fails EIO write 3 $'new2\n'
    B fails EIO close 3
    holds f 'old1\nold2\n'
    expect_log "writes to \"/${T##*/}/f\" by uid 0 pid ${ACTOR_PID[A]} \(actor\) are dropped"
    same count "$(setting_of "$MNT/.quorum/status" dropped_writes)" $((before + 1))
}

@test "a script commits nothing more when a step that took its content over is killed" {
    put f 'the old content\n'
    run x '{ echo a; sh -c "exec >/dev/stdout; echo b; kill -9 \$\$"; echo c; } > f'
    holds f 'the old content\n'
}

@test "the log names the path of a new file whose directory was removed elsewhere" {
    mkdir -p d/e
    actor_start A
    A open 3 d/e/f wct
    A write 3 data
    mkdir "$MNT/.quorum/txn/t"
    rm -r "$MNT/.quorum/txn/t/tree/${T##*/}/d"
    echo >"$MNT/.quorum/txn/t/commit"
    A fails ENOENT close 3
    expect_log "commit of \"/${T##*/}/d/e/f\""
    rmdir "$MNT/.quorum/txn/t" || true
}

@test "under flock, a file that was opened with O_TRUNC ends at 0, whoever asks for its size" {
    put f 'a long old content'
    actor_start A setsid
    actor_start B setsid
    touch "$S/go"
    actor_begin B while "$S/go" stat f
    for _ in $(seq "$(rounds_of 20 500)"); do
        A open 3 f +t
        A flockw 3 x
        A end 3
        same end "$(said)" 0
        A write 3 'a long old content'
        A close 3
    done
    rm "$S/go"
    actor_end B
}

@test "a shell that appends to its own new output publishes no part of it" {
    put f 'old\n'
    in_bash_and_dash expect_revisions 0 'sh -c "exec >f; echo a; echo b >>f; kill \$\$" || true'
    in_bash_and_dash expect_revisions 1 'exec >f; echo a; echo b >>f; echo c >>/dev/stdout'
    holds f 'a\nb\nc\n'
}

@test "a group is one revision while a stranger has the file open for writing" {
    put f 'old\n'
    actor_start A setsid
    A open 3 f wa
    expect_revisions 1 'exec 3>f; echo a >&3; echo b >&3; exec 3>&-'
    holds f 'a\nb\n'
}

@test "a script finds the lines that it has appended to its log" {
    put f 'old\n'
    x 'exec >>f; echo a; sed -i s/a/A/ f'
    holds f 'old\nA\n'
}

@test "a descriptor for reading and writing shows in the middle what its script has written" {
    put f 'the old content'
    actor_start A
    A open 3 f +
    A pread 3 0 3
    A open 4 f w
    A pwrite 4 4 new
    A pread 3 4 99
    same "by an earlier descriptor" "$(said)" 'new content'
    A pwrite 4 4 odd
    A open 5 f +
    A pread 5 4 99
    same "by a later one" "$(said)" 'odd content'
}

@test "so does one of a child that has inherited a shared lock" {
    put f 'the old content'
    x 'exec 3<f; python3 -c "
import os, subprocess
own = os.open(\"f\", os.O_RDWR)
os.pread(own, 3, 0)
subprocess.run(\"printf \\\"the new content\\\" >f; flock -s 3\", shell=True, pass_fds=[3], start_new_session=True)
assert os.pread(own, 99, 4) == b\"new content\"" || exit'
}

@test "lseek finds the end of what the script has written by another descriptor" {
    local i
    put f ''
    actor_start A
    A open 3 f w
    A open 4 f wa
    for i in $(seq 20); do
        A write 4 x
        A end 3
        same end "$(said)" "$i"
    done
}

@test "a mapping that was read while the file was short reaches the end of a later commit" {
    put f short
    within 60 python3 -c '
import ctypes, mmap, os, subprocess
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
reader, writer = os.open("f", os.O_RDONLY), os.open("f", os.O_WRONLY)
at = libc.mmap(None, 8192, mmap.PROT_READ, mmap.MAP_PRIVATE, reader, ctypes.c_long(0))
os.pwrite(writer, b"far", 5000)
assert ctypes.string_at(at, 5) == b"short"
os.fsync(writer)
assert ctypes.string_at(at + 5000, 3) == b"far"'
}

@test "a second process that opens a new file for reading and writing shares it with its maker" {
    actor_start A setsid
    actor_start B setsid
    A open 3 f +c
    A write 3 first
    B open 3 f +c
    B pread 3 0 99
    same content "$(said)" first
    A close 3
    B close 3
}
