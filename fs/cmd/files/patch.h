/* The differences between two revisions. Only the paths that events have touched are compared, so
 * the size of the tree does not matter. */
#ifndef QFS_FS_CMD_FILES_PATCH_H
#define QFS_FS_CMD_FILES_PATCH_H

#include "fs/cmd/endpoint/compare.h"
#include "fs/cmd/endpoint/events.h"

struct patch {
    struct client *c;
    const char *path;        /* only what is within it counts */
    struct touched *touched; /* owned */
    size_t unread;           /* names that the user may not read; each got a warning */
};

void patch_touch(struct patch *p, const struct event *e);
/* Opens a revision with at least what was touched. 0 or an exit status. */
int patch_open(struct patch *p, int64_t rev, struct side *out);
/* Appends the differences of what was touched to k->changes. 0 or an exit status. */
int patch_compare(struct patch *p, struct comparison *k);
/* Prints a unified diff of what was touched, or with --json the list of changes. Returns 0 or an
 * exit status. */
int patch_print(struct patch *p, int64_t old_rev, int64_t new_rev);
/* Forgets what was touched. */
void patch_clear(struct patch *p);

#endif
