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
/* The last resort against stale names: the kernel takes all names for invalid. That disturbs what
 * has not changed: it unmounts what is mounted inside the tree, and open files look deleted. So it
 * is logged, with `why`. tree/recall.h takes back single names. Any thread; waits for nobody. */
void sharing_forget_names(struct fs *fs, const char *why);
/* Replica's hook `changed`, on the store thread: the kernel drops the attributes of files with a new
 * content, of changed directories, and of files that were deleted with their lease. */
void sharing_changed(struct fs *fs, const struct store_change *changes, size_t n);
/* Replica's hook `membership`: wakes the loop. Any thread. */
void sharing_hook(struct fs *fs);

#endif
