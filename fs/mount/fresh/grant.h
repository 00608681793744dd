/* Decides how long the kernel may keep an answer about the live tree. README.md has the rules, and
 * fs/mount/file/kept.h the record of what was granted. FUSE loop only. */
#ifndef QFS_FS_GRANT_H
#define QFS_FS_GRANT_H

#include "fs/mount/tree/tree.h"

int grant_open(struct fs *fs); /* sets fs->keeps when the member has started; returns 0 */

/* For the answer to a LOOKUP. `attr` is NULL if the name is missing. `reached` is what
 * replica_reached said before the store was read. */
struct name_timeouts grant_name(struct fs *fs, uint64_t reached, fuse_ino_t parent,
                                const char *name, const struct store_attr *attr);
/* The seconds for the answer to a GETATTR, whose snapshot this call may begin. */
double grant_attributes(struct fs *fs, fuse_ino_t node);
/* Ends old grants. Returns in how many ms it wants to be called again, or -1. */
int grant_tick(struct fs *fs);

#endif
