/* A snapshot that etcdctl has saved has its SHA-256 behind the database. */
#ifndef QFS_FS_CHECKSUM_H
#define QFS_FS_CHECKSUM_H

#include "store/base/buf.h"

/* If the file at `path` ends in a checksum, this verifies it, and `*fd` gets a copy without it: a
 * file in `dir` that has no name. Else `*fd` is -1. QE_CORRUPT or QE_IO with a sentence. */
int checksum_strip(const char *path, const char *dir, int *fd, struct buf *why);
/* Puts the name of the file into a sentence that names its copy. */
void checksum_rename_in(struct buf *why, const char *copy, const char *name);

#endif
