/* Whether this member is alone. If it is not, reads pass the gate (fs/mount/fresh). Members can join and
 * leave while the tree is mounted.
 * FUSE loop only, but where a comment says otherwise. */
#ifndef QFS_FS_SHARING_H
#define QFS_FS_SHARING_H

#include "fs/mount/fs.h"

void sharing_start(struct fs *fs);  /* before the first request */
void sharing_follow(struct fs *fs); /* before each request, and when woken: has the number of members changed? */
/* Replica's hook `changed`, on the store thread: the kernel drops the attributes of files with a new
 * content, and of changed directories. */
void sharing_changed(struct fs *fs, const struct store_change *changes, size_t n);
/* Replica's hook `membership`: wakes the loop. Any thread. */
void sharing_hook(struct fs *fs);

#endif
