#!/usr/bin/env bats
# A commit is applied while the daemon answers a stat. The size and the next read still belong
# together. A failpoint stops the FUSE loop, so the commit comes through etcd's API.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    root_file
    ETCD=127.0.0.1:$(api_port)
    export ETCD QUORUMFS_ETCD=http://$ETCD
    QUORUMFS_FAILPOINTS=fs.content.load=hold:$QFS_ROOT/hold daemon_start
}

teardown_file() { unmount_file; }

setup() {
    enter_test
    needs_failpoints
    KEY=/${T##*/}/f
    put f 1
    actor_start A
    A open 3 f r
    put f 22
}

teardown() {
    rm -f "$QFS_ROOT/hold"
    leave_test
}

# size_during FD COMMAND...: A calls fstat, and the command runs before the daemon loads the content.
size_during() {
    local daemon
    daemon=/proc/$(daemon_pid)
    cd / # a program that starts must not wait for the mount
    touch "$QFS_ROOT/hold"
    actor_begin A size "$1"
    wait_until 10 grep -qs nanosleep "$daemon/wchan" "$daemon/stack"
    "${@:2}"
    rm "$QFS_ROOT/hold"
    actor_end A
}

@test "all descriptors of a thread read the version whose size it was told" {
    local fd
    A open 4 f r
    A open 5 f r
    put f 333
    A pread 5 0 9
    A pread 5 0 9 # a second read of the start moves this descriptor alone
    same "newest content" "$(said)" 333
    size_during 5 ctl put "$KEY" 4444
    same size "$(said)" 4
    for fd in 3 4 5; do
        A pread "$fd" 0 9
        same "content by $fd" "$(said)" 4444
    done
}

@test "a file that is deleted during the stat is read in its last version" {
    size_during 3 ctl del "$KEY"
    same size "$(said)" 2
    A pread 3 0 9
    same content "$(said)" 22
}
