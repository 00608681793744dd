/* Attributes of the store as stat(2) shows them, in the live tree and in .quorum. */
#ifndef QFS_FS_VIEW_H
#define QFS_FS_VIEW_H

#include "fs/mount/fs.h"

/* A time of the store (ns since 1970, may be negative) for stat. */
void view_time(int64_t ns, struct timespec *out);
/* Fills in `st`. atime is not kept, and shows mtime. */
void view_stat(const struct store_attr *a, fuse_ino_t node, struct stat *st);

#endif
