/* The differences between two revisions. Only the paths that events have touched are compared, so
 * the size of the tree does not matter. */
#ifndef QFS_FS_CMD_FILES_PATCH_H
#define QFS_FS_CMD_FILES_PATCH_H

#include "fs/cmd/endpoint/compare.h"
#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/revision.h"

struct patch {
    struct client *c;
    const char *path;        /* only what is within it counts */
    bool skips_swap_files;   /* what editors do to these does not count */
    struct touched *touched; /* owned */
    size_t unread;           /* names that the user may not read; each got a warning */
};

bool patch_skips(const struct patch *p, const struct event *e);
/* Whether the name was touched, or a whole directory above it. */
bool patch_has_touched(const struct patch *p, const char *path);
/* Whether it is such a swap file, and was not touched. */
bool patch_leaves_out(const struct patch *p, const char *path);
void patch_touch(struct patch *p, const struct event *e);
/* The same for all events between two revisions, in either order. 0 or an exit status. */
int patch_touch_between(struct patch *p, int64_t old_rev, int64_t new_rev);
/* Also touches p->path and the directories between it and what was touched, but not all that is in
 * them. */
void patch_touch_parents(struct patch *p);
/* What was touched, with a directory before what is in it. The caller frees the array. */
struct revision_scope *patch_scopes(struct patch *p, size_t *n);
/* The query that patch_open makes. It borrows the paths of the patch. */
struct revision_query patch_query(struct patch *p, int64_t rev);
/* Opens a revision with at least what was touched. 0 or an exit status. */
int patch_open(struct patch *p, int64_t rev, struct side *out);
/* Appends the differences of what was touched to k->changes. 0 or an exit status. */
int patch_compare(struct patch *p, struct comparison *k);
/* Prints a unified diff of what was touched, or with --json the list of changes. Returns 0 or an
 * exit status. */
int patch_print(struct patch *p, int64_t old_rev, int64_t new_rev);
/* Prints k->changes as a unified diff. Within the path `secrets_in`, which may be NULL, it leaves
 * out each content that not everybody may read on both sides. 0 or an exit status. */
int patch_print_changes(struct comparison *k, const char *secrets_in);
/* Forgets what was touched. */
void patch_clear(struct patch *p);

#endif
