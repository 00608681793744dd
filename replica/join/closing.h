/* closing: an open cluster listens beyond loopback only with `insecure`. A member that is alone and
 * gets such an address closes its cluster instead, which turns TLS on. From the start until that
 * command is applied it treats the cluster as closed, so nobody is let in meanwhile.
 *
 * All but closing_decide belongs to the raft loop. */
#ifndef QFS_REPLICA_CLOSING_H
#define QFS_REPLICA_CLOSING_H

#include <stdatomic.h>

#include "replica/replica.h"

struct closing {
    bool wanted;                /* set before the loop runs */
    struct replica_request req; /* under way while `busy` */
    _Atomic bool busy;
    int64_t asked_ns; /* when it was last submitted */
};

/* Whether this member may close the cluster without asking anybody. */
bool closing_is_possible(struct replica *r);
/* At the start, before the member listens. QE_PERM with a sentence: the cluster is open, has to
 * stay so, and must not listen there. Waits for the resolver. */
int closing_decide(struct replica *r, struct buf *why);
/* Submits the command when the member has told its key, and again until it has taken effect. */
void closing_step(struct replica *r, int64_t now_ns);
bool closing_is_closed(const struct replica *r); /* the cluster is closed, or is about to be */

#endif
