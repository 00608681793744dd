#!/bin/bash
# Runs in a guest with Linux 5.10, whose INIT is changed to announce FUSE 7.36. That stands in for
# RHEL 9, which has the newer protocol and the older rename.
set -euo pipefail
gcc -shared -fPIC -o /tmp/announce.so -x c - <<'END'
#include <linux/fuse.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t read(int fd, void *data, size_t size)
{
    struct fuse_in_header *header = data;
    const ssize_t n = syscall(SYS_read, fd, data, size);

    if (n > (ssize_t)sizeof *header && header->len == n && header->opcode == FUSE_INIT) {
        ((struct fuse_init_in *)(header + 1))->minor = 36;
        symlink("7.36", "/tmp/announced");
    }
    return n;
}
END
LD_PRELOAD=/tmp/announce.so bats --filter '(rename|transaction) replaces' "$(dirname "$0")/../mount/kernel.bats"
[ -L /tmp/announced ]
