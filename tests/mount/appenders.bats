#!/usr/bin/env bats
# No acknowledged line is lost, as on ext4: not behind an lseek, and not when its writer is killed.
# shellcheck disable=SC2016
load ../lib/harness
load ../lib/linger

setup_file() { mount_file && allow_restarts; }
teardown_file() { unmount_file; }

setup() {
    enter_test && cd /
    F=$T/log
    echo old >"$F"
    actor_start A setsid
}

teardown() {
    daemon_alive || back
    leave_test
}

lines_are() { same lines "$(sort "$F" | paste -sd,)" "$1"; }

@test "a write at the end that lseek has told keeps another program's append" {
    A open 3 "$F" w
    A append 3 $'a1\n'
    A write 3 $'a2\n'
    echo b >>"$F"
    A close 3
    lines_are a1,a2,b,old
}

@test "so it does in an empty file, and after an fsync" {
    : >"$F"
    A open 3 "$F" +
    A append 3 $'a1\n'
    echo b1 >>"$F"
    A fsync 3
    A append 3 $'a2\n'
    echo b2 >>"$F"
    A close 3
    lines_are a1,a2,b1,b2
}

@test "other writes behind such an lseek keep their offsets" {
    A open 3 "$F" +
    A append 3 ab
    A ftruncate 3 10
    A write 3 cd
    A close 3
    holds "$F" 'old\nabcd\0\0'
    A open 3 "$F" +
    A end 3
    printf xyz >>"$F"
    A pread 3 10 3
    A pwrite 3 10 X
    A close 3
    holds "$F" 'old\nabcd\0\0Xyz'
    A open 3 "$F" w
    A end 3
    A open 4 "$F" wa
    A write 4 12
    A close 4
    A write 3 Y
    A close 3
    holds "$F" 'old\nabcd\0\0XyzY2'
}

@test "another program's append between the lseek and the write stays too" {
    needs_quorumfs
    A open 3 "$F" w
    A end 3
    echo b1 >>"$F"
    A write 3 $'a1\n'
    echo b2 >>"$F"
    A fsync 3
    A append 3 $'a2\n'
    echo b3 >>"$F"
    restart HUP
    A write 3 $'a3\n'
    A close 3
    lines_are a1,a2,a3,b1,b2,b3,old
}

@test "after a truncation, the offset of a descriptor with O_APPEND counts from 0" {
    within 60 python3 -c '
import os, sys
for empty in lambda f: f.truncate(0), lambda f: open(f.name, "w").close():
    with open(sys.argv[1], "a+") as f:
        empty(f)
        f.write("123\n"); f.flush()
        assert f.tell() == 4, f.tell()
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_TRUNC)
os.write(fd, b"1")
assert os.lseek(fd, 0, os.SEEK_CUR) == 1' "$F"
}

@test "so does RWF_APPEND, while a write at the old end leaves a hole" {
    needs_calls
    within 60 python3 -c '
import os, pathlib, sys
file = pathlib.Path(sys.argv[1])
for flags in [os.O_TRUNC, os.O_TRUNC | os.O_SYNC, 0] * 20:
    for how, content in (os.RWF_APPEND, b"ab"), (0, b"\0\0\0ab"):
        file.write_text("old")
        fd = os.open(file, os.O_WRONLY | flags)
        if not flags:
            os.ftruncate(fd, 0)
        os.pwritev(fd, [b"a"], 3, how)
        os.pwritev(fd, [b"b"], 4, how)
        os.close(fd)
        assert file.read_bytes() == content, (flags, how, file.read_bytes())' "$F"
}

@test "a command whose output is appended keeps its lines after SIGTERM" {
    mkfifo "$S/never"
    sh -c 'echo line; : >"$0/wrote"; read -r _ <"$0/never"' "$S" >>"$F" 3>&- &
    local job=$!
    wait_until 30 test -e "$S/wrote"
    kill "$job"
    wait "$job" || true
    holds "$F" 'old\nline\n'
}

@test "a killed appender keeps its lines in a new file, under a lock, and behind an lseek" {
    local way
    for way in new flock lock lseek; do
        actor_start "$way" setsid
        case $way in
        new) rm "$F" && new open 3 "$F" wca ;;
        flock) flock open 3 "$F" wa && flock flock 3 x ;;
        lock) lock open 3 "$F" wa && lock lock 3 w ;;
        lseek) lseek open 3 "$F" w && lseek end 3 ;;
        esac
        "$way" write 3 "$way"$'\n'
        actor_signal "$way" KILL
    done
    holds "$F" 'new\nflock\nlock\nlseek\n'
}

@test "a killed writer that does more than append still leaves the old content" {
    needs_quorumfs
    allow_log 'are dropped'
    A open 3 "$F" wta
    A write 3 half
    actor_signal A KILL
    actor_start B setsid
    B open 3 "$F" +
    B append 3 half
    B pwrite 3 0 X
    actor_signal B KILL
    holds "$F" 'old\n'
}

@test "an appender that is killed while the daemon restarts keeps its lines" {
    needs_quorumfs
    A open 3 "$F" wa
    A write 3 $'line\n'
    away HUP
    actor_signal A KILL
    back
    becomes lines old,line paste -sd, "$F"
}
