/* Revisions as people name them. A function that can fail returns 0 or an exit status. */
#ifndef QFS_FS_REVISION_H
#define QFS_FS_REVISION_H

#include "fs/cmd/client/listed.h"

/* The newest revision of the cluster. It needs a majority. */
int revision_head(struct client *c, int64_t *out);
/* Finds the revision that a number, head-N or a time means. `from_begin`: what lies before the
 * first revision means that one. */
int revision_find(struct client *c, const char *text, bool from_begin, int64_t *out);
/* Whether a word has the form of a revision. The cluster is not asked. */
bool revision_is_spelled(struct client *c, const char *word);
/* Whether the history no longer has the revision that a word means. */
bool revision_is_gone(struct client *c, const char *word);
/* Opens a revision as a side whose top is the root. Without a mount it has only the scopes of the
 * query. */
int revision_open_some(struct client *c, struct listed_query *query, struct side *out);
/* The same for a comparison of one path, with so many levels below it. */
int revision_open(struct client *c, int64_t rev, const char *path, uint32_t depth,
                  struct side *out);
/* For a path of which the log has nothing to show: fails unless it exists at that revision. It
 * may be mistyped, and "no changes" would mislead. */
int revision_knows_path(struct client *c, const char *path, int64_t rev);

#endif
