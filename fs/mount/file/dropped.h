/* Writes that were acknowledged and will never be committed. None goes without a trace. FUSE loop.
 */
#ifndef QFS_FS_DROPPED_H
#define QFS_FS_DROPPED_H

#include "fs/mount/file/handle.h"

/* Logs and counts that the edits of an open file are dropped, with its path and its process. */
void dropped_note(const struct handle *h, const char *why);
/* Appends the path of a file for the log. It may be in the making, and its directory may be gone.
 */
void dropped_path(struct fs *fs, const struct inode *in, struct buf *out);

#endif
