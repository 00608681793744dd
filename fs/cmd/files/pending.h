/* A revision with --now makes followers take all changes before it too. Where the last change
 * begins is only a guess, so one of those may be the mistake that a rollback is meant to undo. The
 * reports of the followers say which changes are still pending there. */
#ifndef QFS_FS_CMD_FILES_PENDING_H
#define QFS_FS_CMD_FILES_PENDING_H

#include "fs/cmd/base/client.h"

struct pending_query {
    struct client *c;
    const char *path;     /* of the rollback, */
    int64_t target;       /* which goes back to this revision */
    int64_t oldest, head; /* the log has the revisions behind the first */
    int64_t assumed;      /* the revision of a follower whose state is unknown */
};

/* Fails, and prints the commands to choose from, if a delayed follower would get a change that the
 * rollback does not undo. 0 or an exit status. */
int pending_check(const struct pending_query *q);

#endif
