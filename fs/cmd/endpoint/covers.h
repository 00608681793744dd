/* Another mount may lie below the path that a command was given: a read-only view, or a file system
 * that hides a part of the tree. The kernel would keep a program from what is there. A request goes
 * past the kernel, so the command has to ask. */
#ifndef QFS_FS_CMD_ENDPOINT_COVERS_H
#define QFS_FS_CMD_ENDPOINT_COVERS_H

#include "fs/cmd/endpoint/compare.h"

enum covers_use { COVERS_LIST, COVERS_READ, COVERS_CHANGE };

/* Fails if such a mount is in the way of one of these names. 0 or an exit status. */
int covers_check(struct client *c, const struct changes *names, enum covers_use use);

#endif
