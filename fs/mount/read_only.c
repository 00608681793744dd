#include "fs/mount/read_only.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "fs/mount/inotify/replay.h"
#include "fs/mount/linger/raw.h"

enum { OPCODE_TMPFILE = 51 }; /* older headers lack it */

/* Whether the kernel would refuse the request on a read-only file system. All other changes need a
 * file that is open for writing. */
static bool asks_to_write(const struct fuse_in_header *h)
{
    const union {
        struct fuse_open_in open;
        struct fuse_access_in access;
    } *in = (const void *)(h + 1);

    switch (h->opcode) {
    case FUSE_OPEN:
        return (in->open.flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY;
    case FUSE_ACCESS:
        return in->access.mask & W_OK;
    case FUSE_CREATE:
    case OPCODE_TMPFILE:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_SETATTR:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR:
        return true;
    default:
        return false;
    }
}

bool read_only_answer(struct fs *fs, const struct fuse_buf *request)
{
    const struct fuse_in_header *h = request->mem;
    bool is_refused;

    if (!fs->opt->read_only)
        return false;
    is_refused = asks_to_write(h) && !replay_is_worker_thread(fs, (pid_t)h->pid);
    /* libfuse would answer ACCESS with ENOSYS, after which the kernel never asks again. */
    if (!is_refused && h->opcode != FUSE_ACCESS)
        return false;
    raw_fail(fuse_session_fd(fs->se), h->unique, is_refused ? EROFS : 0);
    return true;
}
