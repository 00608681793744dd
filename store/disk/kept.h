/* Which changes outlive the compacted revision, from level 8 on. All of it is local. */
#ifndef QFS_STORE_KEPT_H
#define QFS_STORE_KEPT_H

#include "store/state/prune.h"

/* Keeps the change of a row that the pass of compaction has reached. */
int kept_take(struct store *s, const struct prune_row *r);
/* A short step towards the limits, meta.forgotten and meta.kept_max. `done`: none was needed. */
int kept_trim(struct store *s, bool *done);
void kept_fini(struct store *s); /* gives up a sweep that is under way */

#endif
