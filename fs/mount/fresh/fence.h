/* Holds up walks through a directory in which the kernel may keep wrong names. Each walk asks for
 * the attributes of the directory first, and that GETATTR waits here. FUSE loop only. */
#ifndef QFS_FS_FENCE_H
#define QFS_FS_FENCE_H

#include "fs/mount/fs.h"

typedef void (*fence_go_cb)(fuse_req_t req, fuse_ino_t node); /* replies */

/* Calls `go` for a GETATTR: at once, or when the names below the node are right. */
void fence_pass(fuse_req_t req, fuse_ino_t node, fence_go_cb go);
/* A system call on this mount submits the command. */
void fence_local(struct fs *fs, const struct store_command *cmd);
/* Lets requests go on. Returns in how many ms it wants to be called again, or -1. */
int fence_tick(struct fs *fs);
void fence_close(struct fs *fs);

#endif
