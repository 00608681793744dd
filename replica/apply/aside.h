/* aside: a member keeps a database that has another history than the cluster's, since it may have
 * the only copy of acknowledged writes. That happens when a majority has gone on from an old copy.
 * The database stays in DIR/diverged-N, and the member warns of it, until somebody removes it.
 *
 * Whoever is about to remove a database calls one of the first two functions, and goes on only if
 * it returns 0. */
#ifndef QFS_REPLICA_ASIDE_H
#define QFS_REPLICA_ASIDE_H

#include "store/base/buf.h"

struct replica;

/* The store thread, for the database in use. `new_dir` and `new_name` are its replacement, as for
 * store_has_diverged. `new_dir` is NULL if there is none yet. */
int aside_save_current(struct replica *r, const char *new_dir, const char *new_name,
                       struct buf *why);
int aside_save_replaced(struct replica *r, struct buf *why); /* for that in DIR/replaced */

void aside_look(struct replica *r);                 /* finds out whether one is there; may block */
int aside_warn(struct replica *r, struct buf *out); /* appends a line if one is; any thread */

#endif
