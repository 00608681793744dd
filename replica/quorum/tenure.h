/* tenure: what a leader does for leases and sessions. It answers keepalives once it is confirmed
 * that it still leads (rounds.h), and proposes what the lessor decides: EXPIRE of a lease, LAPSE
 * of a session, CHECKPOINT of long leases.
 *
 * These commands name the term in which they were decided, and the index of the log that was
 * known then. The store refuses them in another term, or if the log changed the lease after that
 * index. So a decision of an old leader does nothing when it is committed late.
 *
 * Everything here belongs to the raft loop. */
#ifndef QFS_REPLICA_TENURE_H
#define QFS_REPLICA_TENURE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "replica/client/keepalive.h"
#include "replica/common/lessor.h"
#include "replica/net/peer.pb-c.h"
#include "replica/replica.h"
#include "replica/quorum/rounds.h"

enum {
    TENURE_ASKS = 256,      /* keepalives that wait for their confirmation; what is above it is asked again */
    TENURE_ENDS = 64,       /* EXPIRE and LAPSE under way, */
    TENURE_GROUP = 16,      /* in one entry, unless they are late */
};

struct tenure_ask { /* a keepalive that waits */
    struct rounds_question question;
    uint64_t id, session, applied;
    int64_t ttl_ns, came_ns;
    uint64_t *leases;       /* owned: n_renew to be renewed, then n_ask to be told of; NULL: none */
    size_t n_renew, n_ask;
};

struct tenure_end { /* a command under way */
    struct replica_request req;
    struct replica *r;
    bool used;
    bool session;           /* of a session, else of a lease */
    uint32_t member;        /* whose session it is */
    uint64_t id, number;    /* of the tenure that wanted it */
    _Atomic bool done;      /* set last, by whoever answers it; `err` and `more` are valid then */
    int err;
    bool more;
};

struct tenure {
    bool leads;             /* as of the last step, in */
    uint64_t term;          /* that term */
    uint64_t settled;       /* the commit index at which all of earlier terms was known; 0: not yet */
    uint64_t needed;        /* the last entry up to there that the store thread was handed, or a later one; 0: not yet */
    uint64_t number;        /* of tenures of this member: changes with each term that it leads in */
    int64_t beat_ns;        /* the last beat */
    int64_t listens_ns;     /* nothing is ended before this time */

    struct tenure_ask asks[TENURE_ASKS];
    unsigned n_asks;
    struct tenure_end ends[TENURE_ENDS];
    struct tenure_end points; /* the checkpoint */
    unsigned n_under_way;     /* used ones of both */
    uint64_t renewed[KEEPALIVE_IDS], gone[KEEPALIVE_IDS], asked[KEEPALIVE_IDS], left_ns[KEEPALIVE_IDS]; /* of the answer in the making */

    _Atomic uint64_t n_expired, n_lapsed, n_renewed; /* by this member, since its start; any thread */
};

void tenure_step(struct replica *r, int64_t now_ns);
void tenure_beat(struct replica *r, int64_t now_ns);
bool tenure_keep_alive(struct replica *r, Qfs__KeepAlive *m); /* a question of this member. False: it could not be sent */
bool tenure_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m); /* false: not ours */

/* For rounds.c: the leader's questions. */
bool tenure_has_questions(const struct replica *r);
void tenure_confirm(struct replica *r);
void tenure_join(struct replica *r, uint64_t round);
void tenure_drop(struct replica *r);

#endif
