/* Notices that somebody has edited a local copy, without reading its files. Each name has a number
 * that comes from its path, mode and owner, and for a file from its inode, size and time. The
 * follower keeps the sum of these numbers. */
#ifndef QFS_FS_CMD_FOLLOW_EDITS_H
#define QFS_FS_CMD_FOLLOW_EDITS_H

#include "fs/cmd/endpoint/compare.h"

/* The number of one name; never 0. */
uint64_t edits_stamp(const char *path, const struct stat *st);
/* The sum of the directory `name` and all below it. */
uint64_t edits_sum(int dir, const char *name);
/* The sum of the names of these changes in a copy, but for those of the kind `but`. */
uint64_t edits_sum_of(const struct changes *changes, enum change_kind but, struct side *copy);

#endif
