/* wipe: removes from the data directory what history has forgotten (STORE_COMPACT_WIPE).
 *
 * Each machine does this by itself, when its store has applied the command. It takes one step a
 * second, so that those whom it feeds have time to get the entries that are about to go.
 *
 *   1. The entries up to the command go. A member needs two markers for that: the first ends the
 *      segment that has the command, and the second drops it. A reader empties its two files.
 *   2. The store thread writes the database anew. Only that ends the wipe, so a start after a
 *      crash begins with step 1 again. */
#ifndef QFS_REPLICA_WIPE_H
#define QFS_REPLICA_WIPE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "replica/replica.h"

struct wipe {
    /* The loop's. */
    uint64_t index;               /* of the command that is worked on; 0: none */
    unsigned steps;               /* taken for it */
    int64_t stepped_ns;           /* when the last one was */
    struct replica_request nudge; /* an entry that lets a marker begin; under way while `nudging` */

    _Atomic bool nudging;
    _Atomic bool rewriting;  /* the store thread has step 2 in its queue */
    _Atomic bool lacks_room; /* for step 2 */
};

void wipe_tick(struct replica *r, int64_t now_ns);    /* the loop */
int wipe_database(struct replica *r, uint64_t index); /* the store thread. An error is fatal */
const char *wipe_warning(struct replica *r);          /* any thread; NULL: no wipe is under way */

#endif
