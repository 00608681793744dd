# A member does not need the kernel's asynchronous I/O, which qemu-user and some seccomp filters lack.
load ../lib/harness

setup() { root_file; }
teardown() { unmount_file; }

@test "a member without AIO is made, writes, and starts again" {
    printf '#!/bin/sh\nexec lacking aio "%s" "$@"\n' "$QUORUMFS" >"$QFS_ROOT/filtered"
    chmod 755 "$QFS_ROOT/filtered"
    QUORUMFS=$QFS_ROOT/filtered
    "$QUORUMFS" init "$DIR"
    daemon_start
    put "$MNT/f" text
    daemon_kill
    daemon_start
    holds "$MNT/f" text
}
