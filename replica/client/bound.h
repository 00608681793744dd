/* bound: the reads of a reader are never older than a setting. A read barrier that was asked for at
 * some time shows all that was committed before that time. So the store counts as new enough until
 * the bound has passed since then. No clocks of two machines are compared.
 *
 * While somebody reads, the next barrier is asked for at half the bound, so that nobody waits. A
 * mount that nobody reads asks nothing. Any thread. */
#ifndef QFS_REPLICA_BOUND_H
#define QFS_REPLICA_BOUND_H

#include <stdatomic.h>

#include "replica/replica.h"

struct bound {
    _Atomic int64_t until_ns;
    _Atomic bool asking; /* `request` is under way */
    struct replica_request request;
};

bool bound_holds(struct replica *r);

#endif
