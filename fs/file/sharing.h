/* Whether this member is alone, and what the kernel may keep then.
 *
 * On a member that is alone every change comes through this mount. The kernel knows of it, or is
 * told, so it may keep names and attributes for seconds. With other members it may keep nothing,
 * and reads pass the gate (fs/fresh). Members can join and leave while the tree is mounted.
 * FUSE loop only, but where a comment says otherwise. */
#ifndef QFS_FS_SHARING_H
#define QFS_FS_SHARING_H

#include "fs/fs.h"

void sharing_start(struct fs *fs);  /* before the first request */
void sharing_begin(struct fs *fs);  /* the kernel has been answered its first request: from now on it may keep things */
void sharing_follow(struct fs *fs); /* before each request, and when woken: has the number of members changed? */
/* The kernel looks all names up again before it uses them. False: it is too old to be told. Any
 * thread; waits for nobody. */
bool sharing_forget_names(struct fs *fs);
/* Replica's hook `changed`, on the store thread: the kernel drops the attributes of files with a new
 * content, of changed directories, and what it has of files that were deleted with their lease, since no call has told it. */
void sharing_changed(struct fs *fs, const struct store_change *changes, size_t n);
/* Replica's hook `membership`: wakes the loop. Any thread. */
void sharing_hook(struct fs *fs);

#endif
