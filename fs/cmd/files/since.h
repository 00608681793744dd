/* Finds out whether later revisions have replaced what publish or rollback has made. */
#ifndef QFS_FS_CMD_FILES_SINCE_H
#define QFS_FS_CMD_FILES_SINCE_H

#include "fs/cmd/endpoint/compare.h"

struct since {
    /* The changes of the command. If there are none, an earlier command has made them. Then
     * everything counts that makes the path differ from k->new. */
    const struct comparison *k;
    const char *path;  /* in the tree */
    int64_t rev;       /* the last revision that is not looked at */
    bool counts_touch; /* a new time alone is a change */
};

/* Fails if a revision up to `last` has changed one of the command's names. Others, such as
 * announced files, are not in its way. 0 or an exit status. */
int since_check(const struct since *s, int64_t last);
/* Returns CLIENT_EXIT_CONDITION if a name that the command is to change is not as it was at s->rev.
 * So a change that was taken back is none. k->old shows the revision `last`. 0 or an exit status.
 */
int since_check_states(const struct since *s, int64_t last);

#endif
