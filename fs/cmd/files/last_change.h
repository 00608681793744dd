/* Finds the last change of a path that a rollback would undo. A new time alone is none, nor is a
 * file with a lease. */
#ifndef QFS_FS_CMD_FILES_LAST_CHANGE_H
#define QFS_FS_CMD_FILES_LAST_CHANGE_H

#include "fs/cmd/base/client.h"

/* `before` gets the revision before it; 0: the history has none. 0 or an exit status. */
int last_change_find(struct client *c, const char *path, int64_t *before);
/* Fails if that change has undone the one before it: a repeated `rollback --now` must not bring a
 * mistake back. */
int last_change_check_no_undo(struct client *c, const char *path, int64_t before);

#endif
