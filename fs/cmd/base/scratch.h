/* Temporary files and directories of `backup` and `check`. A command that is killed, or loses
 * power, cannot remove its own. So each is locked while it is in use, and the next command removes
 * those that are not locked. */
#ifndef QFS_FS_CMD_BASE_SCRATCH_H
#define QFS_FS_CMD_BASE_SCRATCH_H

#include "fs/cmd/base/cleanup.h"
#include "fs/cmd/base/client.h"

/* Makes a CLEANUP_FILE or a CLEANUP_SCRATCH in `dir`, and notes it for cleanup. Before that it
 * removes what this user's earlier commands have left there. Returns the descriptor that holds the
 * lock, or -1 with errno. For a file it is that file, open for writing. */
int scratch_make(struct client *c, enum cleanup_kind kind, const char *dir, char **path);

#endif
