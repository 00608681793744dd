/* replace: gives the place of a member to a new one on the same machine. The old one has a damaged
 * or outdated log, so it may have forgotten votes and acknowledged entries. A new id has promised
 * nothing, and so raft needs no exception for it.
 *
 * Any member does this when the machine asks as a guest (../self_replace.c):
 *
 *   1. A read barrier shows that a majority works without the old member.
 *   2. The request is checked: same key, reached at the same address, not connected, and no write
 *      that only it has.
 *   3. The new member is added, with TLS by an invitation that is made for it.
 *   4. The old member is removed.
 *
 * A repeated request goes on where the last one ended. Raft loop only. */
#ifndef QFS_REPLICA_REPLACE_H
#define QFS_REPLICA_REPLACE_H

#include <stdatomic.h>

#include "replica/replica.h"

struct replacement {
    /* The request. The pointers are borrowed until the end. */
    uint32_t old_id;
    uint64_t applied, term; /* of the last entry in its database */
    const char *address;
    bool is_reached; /* at that address; a clone on another machine is not */
    uint64_t nonce;
    const uint8_t *keys; /* its key and the id of the invitation; NULL without TLS */

    /* The result. QE_PERM is final. QE_LOCKED: the old member is connected. */
    int err;
    const char *reason; /* or NULL */
    uint32_t new_id;

    struct replica *r;
    struct replica_request req;
    _Atomic bool is_answered;
    bool is_invited, was_voter;
};

void replace_begin(struct replica *r, struct replacement *x);
bool replace_step(struct replacement *x); /* true: it is over */

#endif
