/* Revisions as people name them. All functions return 0 or an exit status. */
#ifndef QFS_FS_REVISION_H
#define QFS_FS_REVISION_H

#include "fs/cmd/client/client.h"

/* The newest revision of the cluster. It needs a majority. */
int revision_head(struct client *c, int64_t *out);
/* Finds the revision that a number, head-N or a time means. `from_begin`: what lies before the
 * first revision means that one. */
int revision_find(struct client *c, const char *text, bool from_begin, int64_t *out);
/* Opens .quorum/at/REV. */
int revision_open(struct client *c, int64_t rev, int *fd);
/* For a path of which the log has nothing to show: fails unless it exists at that revision. It
 * may be mistyped, and "no changes" would mislead. */
int revision_knows_path(struct client *c, const char *path, int64_t rev);

#endif
