#!/usr/bin/env bats
# Programs that the daemon cannot see may do all but remove a file of the tree, or open one for writing.
load ../lib/harness

setup() {
    root_file
    # The leak check of a sanitizer needs the right to trace, and a /proc with its own numbers.
    export ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0"
    mount --bind --make-private --make-shared "$QFS_ROOT" "$QFS_ROOT"
}

teardown() {
    local rc=0
    rm -f "$QFS_ROOT/outage"
    [ ! -e "$T" ] || within 60 "$QUORUMFS" rm -r "$T" >/dev/null || rc=1
    leave_test || rc=1
    daemon_stop || rc=1
    umount -l "$QFS_ROOT"
    unmount_file && return $rc
}

# start_by COMMAND...: the command runs the daemon. The test then has a file f.
start_by() {
    install "$QUORUMFS" "$QFS_ROOT/program"
    printf '#!/bin/sh\nexec %s "%s" "$@"\n' "$*" "$QFS_ROOT/program" >"$QFS_ROOT/wrapper"
    chmod 755 "$QFS_ROOT/wrapper"
    QUORUMFS=$QFS_ROOT/wrapper daemon_start
    enter_test
    echo old | "$QUORUMFS" put f
    chmod 777 . f
}

# As the manual has it, but without --pid host.
start_in_container() { start_by unshare --pid --fork --kill-child --mount-proc --propagation unchanged; }
start_without() { start_by setpriv --bounding-set "$1" --inh-caps "$1"; }

inside() { within 60 nsenter --pid --mount --target "$(pgrep -P "$(daemon_pid)")" env -C "$T" "$@"; }
USER_1234=(setpriv --reuid 1234 --regid 1234 --clear-groups)

# is_refused [COMMAND that runs another...]
is_refused() {
    local before script
    before=$(rev)
    for script in 'echo new >f' 'echo new >>f' ': <>f' 'echo new >g' 'set -C; echo new >g'; do
        fails_with 'not permitted' "$@" sh -c "$script"
    done
    echo new | install -m 666 /dev/stdin "$S/f"
    fails_with 'not permitted' "$@" mv "$S/f" f
    fails_with 'not permitted' "$@" cp -f "$S/f" f
    holds f 'old\n'
    absent g
    same revision "$(rev)" "$before"
}

# ---- A daemon in a container ----

@test "inside the container, copiers and servers get one version beside a writer" {
    needs_calls
    start_in_container
    inside python3 "$BATS_TEST_DIRNAME/senders.py" disturb f by_sendfile by_splice by_server
}

@test "inside, a group of commands is one revision, and a killed writer leaves no half" {
    local before
    start_in_container
    before=$(rev)
    inside bash -c '{ echo 1; /bin/echo 2; echo 3; } >f'
    run inside bash -c 'exec 3>f; echo half >&3; kill -9 $$'
    holds f '1\n2\n3\n'
    same revisions $(($(rev) - before)) 1
}

@test "a copier outside gets the whole file while a program inside overwrites it" {
    local part
    start_in_container
    mkfifo "$S/end"
    for part in '' ne 'a longer half'; do
        exec 4<f
        # shellcheck disable=SC2016 # the inner shell expands it
        inside bash -c 'exec 3>f; printf "$1" >&3; touch "$0/begun"; read -r <"$0/end"; kill -9 $$' \
            "$S" "$part" 3>&- 4<&- &
        wait_until 30 test -e "$S/begun"
        busybox cat <&4 >"$S/copy"
        exec 4<&-
        echo >"$S/end"
        wait $! || true
        rm "$S/begun"
        holds "$S/copy" 'old\n'
    done
}

@test "a writer outside is refused at its open, and the log names the flag" {
    start_in_container
    is_refused
    expect_log "a program of uid 0 may not write, .* with --pid host"
    mkdir "$MNT/.quorum/leases/l"
    echo 1h >"$MNT/.quorum/leases/l/ttl"
    fails_with 'not permitted' sh -c "echo v >'$MNT/.quorum/leases/l/keys/k'"
    absent "$MNT/k"
    "$QUORUMFS" status "$MNT"
}

@test "programs outside read, map, run, lock and rename files" {
    start_in_container
    inside cp "$(command -v dash)" program
    same "the program" "$(./program -c 'echo runs')" runs
    within 60 python3 - <<'END'
import mmap, os, subprocess
pages = mmap.mmap(os.open("f", os.O_RDONLY), 4, mmap.MAP_PRIVATE, mmap.PROT_READ)
assert pages[:] == b"old\n"
subprocess.run([os.environ["QUORUMFS"], "put", "f"], input=b"new\n", check=True)
assert pages[:] == b"new\n"
END
    run flock f flock -nE 9 f true
    same "status of the second flock" "$status" 9
    mkdir d
    mv f d/g
    cp d/g "$S/copy"
    holds "$S/copy" 'new\n'
    "$QUORUMFS" rm -r d
}

@test "the main program of a container waits for a majority like any other" {
    needs_failpoints
    allow_log majority
    mkfifo "$QFS_ROOT/go"
    cat >"$QFS_ROOT/entrypoint" <<END
"\$@" &
read -r file <"$QFS_ROOT/go"
test -f "\$file"
echo \$? >"$QFS_ROOT/found"
wait \$!
END
    QUORUMFS_FAILPOINTS=fs.shared=error,fs.barrier.fail=while:$QFS_ROOT/outage QUORUMFS_TIMEOUT=1s \
        start_by unshare --pid --fork --kill-child --mount-proc --propagation unchanged bash "$QFS_ROOT/entrypoint"
    cd / # or this shell would wait too
    touch "$QFS_ROOT/outage"
    echo "$T/f" >"$QFS_ROOT/go"
    wait_until 30 grep 'programs wait' "$MNT.log"
    rm "$QFS_ROOT/outage"
    becomes 'what process 1 has found' 0 cat "$QFS_ROOT/found"
}

@test "commands and control files work from outside" {
    local txn=$MNT/.quorum/txn/t
    start_in_container
    mkdir "$S/conf"
    echo v >"$S/conf/site"
    "$QUORUMFS" lock --mount "$MNT" job -- "$QUORUMFS" publish "$S/conf" "$T/conf"
    holds conf/site 'v\n'
    { "$QUORUMFS" put f 'a long content'; } 9>"$MNT/.quorum/locks/job"
    mkdir "$txn"
    echo short >"$txn/tree/${T##*/}/f"
    echo made >"$txn/tree/${T##*/}/g"
    echo >"$txn/commit"
    holds f 'short\n'
    holds g 'made\n'
}

@test "commands of a root without capabilities have only the rights of its uid" {
    local bare=(setpriv --bounding-set -all --inh-caps -all "$QUORUMFS")
    start_in_container
    inside install -d -o 1234 theirs
    inside install -m 600 -o 1234 /dev/null theirs/secret
    "$QUORUMFS" put theirs/secret hunter2
    fails_with denied "${bare[@]}" get -r theirs
    fails_with denied "${bare[@]}" put theirs/secret v
    fails_with denied "${bare[@]}" rm -r theirs
    "${bare[@]}" put own v
    same "what root reads" "$("$QUORUMFS" get -r theirs)" "${T##*/}/theirs/secret hunter2"
    "$QUORUMFS" publish theirs copy --owner 77:77
    same "the copy's owner" "$(stat -c %u copy/secret)" 77
}

@test "with the /proc of another namespace, a writer inside is refused too" {
    start_by unshare --pid --fork --kill-child
    is_refused inside
    expect_log "may not write, .*: give it a /proc of its own"
}

# ---- A daemon that lacks rights ----

@test "without SYS_PTRACE, the writer of another user is refused, and the log names that" {
    allow_log 'SYS_PTRACE is missing'
    start_without -sys_ptrace
    is_refused "${USER_1234[@]}"
    expect_log 'pid [0-9]+ \(sh\) may not write, .*--cap-add SYS_PTRACE'
    same "what that user reads" "$("${USER_1234[@]}" cat f)" old
    echo put | "${USER_1234[@]}" "$QFS_ROOT/program" put f
    setpriv --bounding-set -sys_ptrace --inh-caps -sys_ptrace sh -c 'echo peer >>f'
    holds f 'put\npeer\n'
}

@test "so it is without the right to enter that user's directories in /proc" {
    start_without -dac_override,-dac_read_search
    is_refused "${USER_1234[@]}"
    expect_log 'may not write, .*--cap-add DAC_READ_SEARCH'
}

# hides_after_open CODE: a writer gives up root after its open and a write, and then runs the code.
hides_after_open() {
    allow_log 'SYS_PTRACE is missing'
    start_without -sys_ptrace
    run within 60 setpriv --bounding-set -sys_ptrace --inh-caps -sys_ptrace python3 -c '
import os, subprocess
fd = os.open("f", os.O_WRONLY | os.O_TRUNC)
os.setuid(1234)
os.close(os.dup(fd))
os.write(fd, b"new\n")'$'\n'"$1"
}

# The child keeps the file open, so that no RELEASE can commit.
@test "a writer that hides after its open has committed when its close returns" {
    hides_after_open '
child = subprocess.Popen("cat", stdin=subprocess.PIPE, pass_fds=[fd])
print(subprocess.getoutput("orphan cat f"))
os.close(fd)
print(subprocess.getoutput("orphan cat f"))
child.communicate()'
    same "before and after the close" "$output" $'old\nnew'
}

@test "while it has the file open, the end of a child that has written commits nothing" {
    hides_after_open '
subprocess.run(["sh", "-c", "echo more"], stdout=fd)
print(subprocess.getoutput("orphan cat f"))'
    same "after the child" "$output" old
    holds f 'new\nmore\n'
}

@test "if it is killed, its half is not published" {
    hides_after_open 'os.kill(os.getpid(), 9)'
    same status "$status" 137
    holds f 'old\n'
}

@test "an ordinary user's mount refuses a writer that is not dumpable, and serves the others" {
    local user=(setpriv --reuid 65534 --regid 65534 --clear-groups) # fusermount3 wants a name
    start_by env
    let_users_mount
    install -d -o 65534 "$S/own" "$S/own/mnt"
    "${user[@]}" "$QFS_ROOT/program" mount "$S/own/data" "$S/own/mnt" -f 2>"$S/own/log" 3>&- &
    wait_until 30 "${user[@]}" test -e "$S/own/mnt/.quorum"
    # shellcheck disable=SC2016 # the inner shell expands it
    run within 60 "${user[@]}" env -C "$S/own" sh -c 'echo old >mnt/f; python3 -c "$0"; cat mnt/f' '
import ctypes
ctypes.CDLL(None).prctl(4, 0, 0, 0, 0)  # PR_SET_DUMPABLE
try: open("mnt/f", "w")
except PermissionError: print("refused")'
    "${user[@]}" "$QFS_ROOT/program" stop "$S/own/mnt"
    wait $!
    same output "$output" $'refused\nold'
    grep 'may not write, .*: that needs a mount by root' "$S/own/log"
}
