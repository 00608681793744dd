/* rewrite: when a machine writes its database anew (store_rewrite). It has four reasons:
 *
 *   - A wipe removes from the data directory what history has forgotten (STORE_COMPACT_WIPE).
 *   - The cluster has come to level 7, and the pages have no checksums yet.
 *   - The disk is nearly full, and most of the database file is unused.
 *   - A member that is alone has found damage, which may lie in an unused page. It tries once.
 *
 * The store thread applies nothing meanwhile. So the members take turns, the lowest id first.
 *
 * A machine takes one step a second. That gives the members time to tell each other, and those whom
 * it feeds have time to get the entries that a wipe drops. A wipe has two parts:
 *
 *   1. The entries up to the command go. A member needs two markers for that: the first ends the
 *      segment that has the command, and the second drops it. A reader empties its two files.
 *   2. The database is written anew. Only that ends the wipe, so a start after a crash begins with
 *      part 1 again. */
#ifndef QFS_REPLICA_REWRITE_H
#define QFS_REPLICA_REWRITE_H

#include <stdatomic.h>
#include <stdint.h>

struct replica;

struct rewrite {
    /* The loop's. */
    uint64_t wipe;      /* index of the command that is worked on; 0: none */
    unsigned steps;     /* taken since there is a reason */
    unsigned waited;    /* steps for which a member with a lower id has not begun */
    int64_t stepped_ns; /* when the last one was */
    int64_t dropped_ns; /* the same for a damaged log, which goes as in part 1 */

    _Atomic bool lacks_room;
    _Atomic bool met_damage; /* a try has failed by it */
};

void rewrite_tick(struct replica *r, int64_t now_ns);   /* the loop */
int rewrite_database(struct replica *r, uint64_t wipe); /* the store thread. An error is fatal */
const char *rewrite_warning(struct replica *r);         /* any thread; NULL: there is none */

#endif
