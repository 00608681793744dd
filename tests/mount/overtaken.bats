#!/usr/bin/env bats
# A commit is applied while the daemon answers a request. All parts of the answer still belong
# together. A failpoint stops the FUSE loop, so the commit comes through etcd's API.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    local point points
    root_file
    points=fs.lookup.early=while:$QFS_ROOT/hold.early
    ETCD=127.0.0.1:$(api_port)
    export ETCD QUORUMFS_ETCD=http://$ETCD
    for point in fs.content.load fs.dir.listed fs.facts.writer fs.create.found; do
        points+=,$point=hold:$QFS_ROOT/hold.$point
    done
    QUORUMFS_FAILPOINTS=$points daemon_start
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
    rm -f "$QFS_ROOT"/hold.*
    leave_test
}

hold() { # hold FAILPOINT
    HOLD=$QFS_ROOT/hold.$1
    cd / || return 1 # a program that starts must not wait for the mount
    touch "$HOLD"
}

meanwhile() { # meanwhile COMMAND...: runs it when the daemon stands at that failpoint
    wait_until 10 grep -qs nanosleep "/proc/$(daemon_pid)"/{wchan,stack}
    "$@"
    rm "$HOLD"
}

@test "all descriptors of a thread read the version whose size it was told" {
    local fd
    A open 4 f r
    A open 5 f r
    put f 333
    A pread 5 0 9
    A pread 5 0 9 # a second read of the start moves this descriptor alone
    same "newest content" "$(said)" 333
    hold fs.content.load
    actor_begin A size 5
    # A stat chooses the version only for a moment, so the reads do not wait for this shell.
    for fd in 3 4 5; do actor_begin A pread "$fd" 0 9; done
    meanwhile ctl put "$KEY" 4444
    actor_end A
    same size "$(said)" 3
    for fd in 3 4 5; do
        actor_end A
        same "content by $fd" "$(said)" 333
    done
    A size 5
    same "size at the next stat" "$(said)" 4
}

@test "a file that is deleted during the stat is read in its last version" {
    hold fs.content.load
    actor_begin A size 3
    meanwhile ctl del "$KEY"
    actor_end A
    same size "$(said)" 2
    A pread 3 0 9
    same content "$(said)" 22
}

# The LOOKUP misses the file, as if another member made it a moment later.
@test "open with O_CREAT succeeds although the name comes and goes meanwhile" {
    put g 333
    hold fs.create.found
    touch "$QFS_ROOT/hold.early"
    actor_begin A open 4 g rc
    meanwhile ctl del "${KEY%/*}/g"
    actor_end A
    A pread 4 0 9
    same content "$(said)" 333
}

@test "user.quorum describes one version" {
    local before asker
    before=$(getfattr --only-values -n user.quorum f)
    hold fs.facts.writer
    python3 -c 'import os, sys; print(os.getxattr(sys.argv[1], "user.quorum").decode())' \
        "$T/f" >"$S/facts" 3>&- &
    asker=$!
    meanwhile ctl del "$KEY"
    wait "$asker"
    same facts "$(<"$S/facts")" "$before"
}

@test "opening and syncing a directory lists nothing, and the first read lists what is there then" {
    A open 4 . rD
    A list 4
    local before=$SAID
    hold fs.dir.listed
    A open 5 . rD
    A fsync 5
    rm "$HOLD"
    put "$T/g" 1
    A list 5
    same entries "$(said)" $((before + 1))
}

@test "a listing has a file that the session is making, although its name is committed meanwhile" {
    A open 4 g wc
    A open 5 . rD
    A list 5
    local before=$SAID
    A seek 5 0
    hold fs.dir.listed
    actor_begin A list 5
    meanwhile ctl put "${KEY%/*}/g" other
    actor_end A
    same entries "$(said)" "$before"
    A close 4
}
