#!/usr/bin/env bats
# Appends do not wait for a close. cluster/close_write.bats has watchers on other machines, and
# cluster/open.bats has an outage.
load ../lib/harness
load ../lib/linger

setup_file() {
    root_file || return
    may_stop_timed_commits
    export QUORUMFS_FAILPOINTS=fs.commit.fail=while:$QFS_ROOT/fail,store.commit=hold:$QFS_ROOT/commits
    daemon_start
}
teardown_file() { unmount_file; }

setup() {
    enter_test && cd /
    F=$T/log
    echo old >"$F"
    actor_start A setsid
}

teardown() {
    rm -f "$QFS_ROOT"/{fail,commits}
    leave_test
}

lines_of() { paste -sd, "$1" 2>/dev/null; }
dirty_files_here() { M1=$MNT dirty_files; }
failed_commits() { grep -c 'commit of .* failed' "$MNT.log"; }

@test "others get the lines of a log that stays open, be it old, new, or written behind an lseek" {
    A open 3 "$F" wa
    A write 3 $'one\n'
    A open 4 "$T/new" wca
    A write 4 $'first\n'
    A open 5 "$T/unused" wca
    echo old >"$T/sought"
    A open 6 "$T/sought" w
    A append 6 $'end\n'
    becomes log old,one lines_of "$F"
    becomes new first lines_of "$T/new"
    wait_until 30 test -e "$T/unused"
    becomes sought old,end lines_of "$T/sought"
    A write 3 $'two\n'
    becomes log old,one,two lines_of "$F"
}

@test "a new content stays private meanwhile, also if it is written with O_APPEND" {
    local name fd=4
    needs_quorumfs
    for name in wt wta w; do
        echo old >"$T/$name"
        A open $fd "$T/$name" $name
        A write $((fd++)) half
    done
    A open $fd "$T/new" wc
    A write $fd half
    A open 3 "$F" wa
    A write 3 $'one\n'
    becomes log old,one lines_of "$F"
    for name in wt wta w; do holds "$T/$name" 'old\n'; done
    absent "$T/new"
}

@test "a steady appender makes at most one revision a second, and always knows its size" {
    local before began=$SECONDS
    before=$(rev)
    within 120 python3 -c '
import os, subprocess, sys, time
log = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
stranger = ["setsid", "-w", "orphan", "stat", "-c", "%s", sys.argv[1]]
size, seen = 4, set()
while len(seen) < 3:
    for _ in range(50):
        size += os.write(log, b"%d\n" % size)
        assert os.fstat(log).st_size == size, size
        time.sleep(0.002)
    seen.add(subprocess.check_output(stranger))
os.close(log)
assert os.stat(sys.argv[1]).st_size == size' "$F"
    (($(rev) - before <= SECONDS - began + 2)) || fail "$(($(rev) - before)) revisions"
    awk 'NR > 1 && $0 != size { exit 1 } { size += length + 1 }' "$F"
}

@test "the appender does not wait for such a commit" {
    needs_failpoints
    A open 3 "$F" wa
    touch "$QFS_ROOT/commits"
    A write 3 $'one\n'
    becomes 'files with uncommitted writes' 0 dirty_files_here
    A write 3 $'two\n'
    rm "$QFS_ROOT/commits"
    becomes log old,one,two lines_of "$F"
}

@test "a log that is rotated and compressed keeps its last lines" {
    no_timed_commits
    A open 3 "$F" wa
    A write 3 $'last\n'
    mv "$F" "$F.1"
    gzip "$F.1"
    same lines "$(zcat "$F.1.gz" | paste -sd,)" old,last
}

@test "a deleted file keeps what its writer has appended" {
    A open 4 "$T/scratch" +cxa
    A write 4 kept
    A unlink "$T/scratch"
    A open 3 "$F" wa
    A write 3 $'one\n'
    becomes log old,one lines_of "$F"
    A pread 4 0 9
    same 'the deleted file' "$(said)" kept
}

@test "after a failed commit one write fails, and the log goes on; without a write, the close fails" {
    local before
    needs_failpoints
    allow_log 'commit of .* failed'
    A open 3 "$F" wa
    A open 4 "$T/other" wcxa
    before=$(failed_commits) || true
    touch "$QFS_ROOT/fail"
    A write 3 $'lost\n'
    A write 4 $'lost\n'
    becomes 'failed commits' $((before + 2)) failed_commits
    rm "$QFS_ROOT/fail"
    A fails ETIMEDOUT write 3 $'refused\n'
    A write 3 $'next\n'
    becomes log old,next lines_of "$F"
    A fails ETIMEDOUT close 3
    A fails ETIMEDOUT close 4
}

lose_lines() { # lose_lines ACTOR FD...
    local fd before
    needs_failpoints
    allow_log 'commit of .* failed'
    before=$(failed_commits) || true
    touch "$QFS_ROOT/fail"
    for fd in "${@:2}"; do "$1" write "$fd" $'lost\n'; done
    becomes 'failed commits' $((before + $# - 1)) failed_commits
    rm "$QFS_ROOT/fail"
}

@test "one fsync fails for lost lines, whatever a write has said, and then all works again" {
    local fd
    for fd in 3 4 5; do
        echo old >"$T/$fd"
        A open $fd "$T/$fd" wa
    done
    lose_lines A 3 4 5
    A fails ETIMEDOUT fsync 3
    for fd in 4 5; do A fails ETIMEDOUT write $fd $'refused\n'; done
    for fd in 3 4 5; do A write $fd $'next\n'; done
    A fails ETIMEDOUT fsync 4
    A open 6 "$T/5" r
    A fails ETIMEDOUT fsync 6
    for fd in 3 4 5; do
        A fsync $fd
        A fsync $fd
        A close $fd
        holds "$T/$fd" 'old\nnext\n'
    done
}

@test "the closes of the writer and the opener fail for lost lines, also after a restart, and commit" {
    A open 3 "$F" wa
    actor_fork A B
    lose_lines B 3
    B fails ETIMEDOUT write 3 $'refused\n'
    restart HUP
    no_timed_commits
    A child close 3
    B fails ETIMEDOUT close 3
    A write 3 $'next\n'
    A fails ETIMEDOUT close 3
    holds "$F" 'old\nnext\n'
}

@test "a timed commit outlasts close-timeout, but a close behind it does not" {
    needs_failpoints
    allow_log 'commit of .* failed'
    echo old >"$T/clock"
    restart HUP --timeout 1s
    A open 3 "$F" wa
    A open 4 "$T/clock" w
    A write 4 new
    touch "$QFS_ROOT/commits"
    A write 3 $'one\n'
    becomes 'files with uncommitted writes' 1 dirty_files_here
    A write 3 $'two\n'
    A fails ETIMEDOUT close 4
    rm "$QFS_ROOT/commits"
    becomes log old,one,two lines_of "$F"
    touch "$QFS_ROOT/commits"
    A write 3 $'three\n'
    becomes 'files with uncommitted writes' 0 dirty_files_here
    A fails ETIMEDOUT close 3
    rm "$QFS_ROOT/commits"
    restart HUP
}

@test "a stop commits the appends of open files, up to the last write that has succeeded" {
    needs_quorumfs
    no_timed_commits
    A open 3 "$T/new" wca
    A write 3 $'line\n'
    python3 -c '
import contextlib, os, sys, time
log, written = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND), 0
with contextlib.suppress(OSError):
    while os.write(log, b"x"):
        written += 1
        open(sys.argv[2], "w").close()
        time.sleep(0.001)
print(written)' "$F" "$S/began" >"$S/written" 3>&- &
    local writer=$!
    wait_until 30 test -e "$S/began"
    run within 60 "$QUORUMFS" stop "$MNT"
    same 'what stop says' "$status $output" '0 '
    wait "$writer"
    daemon_gone 0
    daemon_start
    holds "$T/new" 'line\n'
    same size "$(stat -c %s "$F")" $(($(<"$S/written") + 4))
}

@test "the next daemon commits the appends that a restart has handed over" {
    needs_failpoints
    no_timed_commits
    A open 3 "$F" wa
    A write 3 $'one\n'
    restart HUP
    holds "$F" 'old\n'
    resume_timed_commits
    becomes log old,one lines_of "$F"
}
