/* Finds the last change of a path that a rollback would undo. All steps of a save are one change
 * (save.h). A new time alone is none, nor is a file with a lease, or the swap file of an editor,
 * or what a writer within the path has not finished yet (open_files.h). */
#ifndef QFS_FS_CMD_FILES_LAST_CHANGE_H
#define QFS_FS_CMD_FILES_LAST_CHANGE_H

#include "fs/cmd/files/doubt.h"

struct last_change {
    int64_t before;      /* the revision before it; 0: the history has none */
    bool is_cut;         /* its beginning may be forgotten: last_change_find fails then */
    const char *choices; /* NULL, unless that is in doubt: then the revisions that may be meant */
    struct doubt doubt;  /* without `choices`: whether its command may have made more changes */
    const char
        *temporary; /* NULL, or a file that was written just before its rename, and comes back */
};

struct earlier_changes { /* in the minute before the last one */
    const char *names;   /* of the newest few; NULL: there are none */
    int64_t before;      /* the revision before all of them */
};

/* For messages: the revision of an event, with what it has done. */
const char *last_change_name(struct client *c, const struct event *e);

/* These return 0 or an exit status. */

/* `earlier` is zeroed. If it is NULL, out->doubt is not looked for either. */
int last_change_find(struct client *c, const char *path, struct last_change *out,
                     struct earlier_changes *earlier);
/* Fails if that change has undone the one before it, or with --now several: a repeated
 * `rollback --now` must not bring a mistake back. */
int last_change_check_no_undo(struct client *c, const char *path, int64_t before);

#endif
