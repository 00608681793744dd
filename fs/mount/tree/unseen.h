/* Only a look into a writer tells which of its closes is the last one (commit/close.c). Without
 * that, its close would return before the commit, and the half of a killed writer would be
 * published. So a process that the daemon cannot see gets no file to write. FUSE loop only. */
#ifndef QFS_FS_UNSEEN_H
#define QFS_FS_UNSEEN_H

#include "fs/mount/fs.h"

/* Whether the caller of an OPEN, CREATE or UNLINK may write. 0, or QE_PERM with the remedy in the
 * log. */
int unseen_admit_writer(struct fs *fs, const struct fuse_ctx *ctx);

#endif
