/* reader_lag: whether a reader is behind, by the same rule as a member (quorum/lag.h).
 *
 * A member hears from several others how far they are. A reader hears it only from beats, and those
 * wait behind the entries that it lacks. So a reader that gets entries, or misses beats, is unsure
 * how old its news are, and asks a read barrier. Its answer comes behind all that was sent before.
 * A reader that stays unsure for longer than the limit of the lag is behind as well. An idle one
 * asks nothing. All belongs to the loop. */
#ifndef QFS_REPLICA_READER_LAG_H
#define QFS_REPLICA_READER_LAG_H

#include <stdint.h>

#include "replica/quorum/lag.h"

struct replica;

struct reader_lag {
    struct lag lag;    /* of what the beats have told */
    uint64_t upto;     /* the relay's, when the reader has last asked or was sure */
    int64_t unsure_ns; /* it may not have heard of what was committed since then; 0: it is sure */
    uint64_t question; /* the id of the barrier that it waits for; 0: none */
    int64_t asked_ns;  /* when that left, at the earliest */
};

/* Call it with each tick. Returns whether the reader is behind. */
bool reader_lag_measure(struct replica *r, int64_t now_ns);

#endif
