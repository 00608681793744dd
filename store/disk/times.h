/* Thinning table time behind a pass of compaction. Which rows a member still has is local.
 *
 * A row stays while it dates a revision that has a row in ver. So a time leads to its revision, or
 * to an earlier one from which only forgotten changes lead there. A read at that revision is
 * refused for each path that they concern (state/history.c). */
#ifndef QFS_STORE_TIMES_H
#define QFS_STORE_TIMES_H

#include "store/internal.h"

/* Decides about some more rows, up to compact_to. `done`: none is left. */
int times_thin(struct store *s, bool *done);

#endif
