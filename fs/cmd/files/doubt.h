/* A command may make many saves (save.h): a program that changes several files, or a script that
 * starts a program for each. The log does not say where such a command begins, and the state
 * between two of its saves is one that nobody has meant. So a rollback must not stop there unasked.
 *
 * An earlier save may belong to the command of the last one if save_may_share_command says so, also
 * by way of other saves. One of the same files still counts as a change of its own, unless it has
 * left a file missing or empty, or the last one has gone on where it has stopped. */
#ifndef QFS_FS_CMD_FILES_DOUBT_H
#define QFS_FS_CMD_FILES_DOUBT_H

#include "fs/cmd/files/history.h"

struct doubt {
    const char
        *choices;   /* the revisions that may be meant, oldest first; NULL: there is no doubt */
    int64_t before; /* the first of them */
};

/* Whether the command that has made the save `last` may have made more. 0 or an exit status. */
int doubt_find(struct history *h, const struct extent *last, struct doubt *out);
/* For messages: the revision before an event, with what that has done. */
const char *doubt_name_choice(struct client *c, const struct event *e);

#endif
