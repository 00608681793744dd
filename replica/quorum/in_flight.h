/* A leader's entries of commands that are proposed and not yet committed.
 *
 * A commit takes a flush and a round trip. With one entry in flight the disks would be idle during
 * the round trip, so the next entry may follow as soon as the leader's own disk is free. All
 * entries in flight together hold no more than a single one may. The budgets of the disk and of
 * memory rely on that, and a large command is in flight alone. Raft loop only. */
#ifndef QFS_REPLICA_IN_FLIGHT_H
#define QFS_REPLICA_IN_FLIGHT_H

#include "replica/guard/guard.h"

enum {
    IN_FLIGHT_MAX = 4,
    /* Each entry costs all members processor time, so a smaller one would lower the rate. */
    IN_FLIGHT_MIN_COMMANDS = 16,
};

struct in_flight {
    struct in_flight_entry {
        struct guard_request request;
        size_t bytes; /* of its commands */
        int64_t proposed_ns;
    } ring[IN_FLIGHT_MAX];
    unsigned first, n;
    size_t bytes;
    size_t min_commands; /* so many have to wait for an entry beside others; simulations have 0 */
};

struct replica;

bool in_flight_admits_entry(struct replica *r);            /* under the lock of submit.h */
struct guard_request *in_flight_next(struct in_flight *f); /* for the next proposal */
void in_flight_add(struct in_flight *f, size_t bytes);     /* that one was accepted */
void in_flight_remove(struct in_flight *f, const struct guard_request *oldest);

#endif
