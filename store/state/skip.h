/* Skipped revisions. A cluster that is made from a backup jumps ahead, over the revisions that its
 * predecessor may have given out after the backup. So fencing tokens go on growing, and a watcher
 * that remembers such a revision is told that it is gone.
 *
 * The first version behind a jump says so: it is one of the root directory, with the cause
 * "restored REV", where REV is the backup's revision. No table is needed for it, and it is
 * compacted with the history before it. */
#ifndef QFS_STORE_SKIP_H
#define QFS_STORE_SKIP_H

#include "store/internal.h"

/* Writes that version as the first of `t`, whose revision lies behind the jump. */
int skip_mark(struct store *s, struct txn *t);
/* The revision `n` before `rev`, where skipped ones do not count. (A jump that is shorter than `n`
 * counts if the result does not fall into it: that saves reading all versions between.) */
int skip_back(struct conn *c, int64_t rev, int64_t n, int64_t *out);

#endif
