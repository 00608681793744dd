/* level_wait: a start raises the cluster to STORE_SERVED_LEVEL, so nothing above replica/ meets a
 * lower level. Only a user asks for a higher one.
 *
 * The raise goes through the log. After a power failure each member's database is at another index,
 * and all have to apply the entries after it by the old rules. */
#ifndef QFS_REPLICA_QUORUM_LEVEL_WAIT_H
#define QFS_REPLICA_QUORUM_LEVEL_WAIT_H

#include <stdatomic.h>

#include "replica/replica.h"

struct level_wait {
    struct replica_request request; /* to the leader; under way while `is_asking` */
    _Atomic bool is_asking;
    _Atomic int answer; /* to the last one */
};

/* Waits until the store is at that level, and logs for whom. A member asks the leader for it
 * meanwhile. Errors, with a sentence: QE_TIMEDOUT; QE_SHUTDOWN after a signal to stop; QE_IO if the
 * only member is damaged; that of a member that has failed. */
int level_wait(struct replica *r, struct buf *why);

#endif
