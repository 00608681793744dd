/* Reads a directory of a revision at once, from .quorum/tar. File by file, that takes about ten
 * requests of the kernel for each. */
#ifndef QFS_FS_CMD_ENDPOINT_MOUNT_PRELOAD_H
#define QFS_FS_CMD_ENDPOINT_MOUNT_PRELOAD_H

#include "fs/cmd/base/client.h"
#include "fs/cmd/endpoint/side.h"

/* `s` is the revision `rev`. What this leaves out is read from the side as usual, with the usual
 * errors: names with attributes, all beyond 64 MiB, and all if the member makes no archive. */
void preload(struct client *c, struct side *s, int64_t rev, const char *path);

#endif
