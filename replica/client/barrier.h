/* barrier: linearizable reads without a write (Raft dissertation 6.4, ReadIndex).
 *
 * The asker's side, on the raft loop; quorum/read_index.h is the leader's. The story is at the head of barrier.c. */
#ifndef QFS_REPLICA_BARRIER_H
#define QFS_REPLICA_BARRIER_H

#include <stdint.h>

#include "replica/net/peer.pb-c.h"
#include "replica/common/request.h"

enum {
    BARRIER_QUESTIONS = 4,    /* sent to the leader and unanswered: more wait, and share the next one */
    BARRIER_SENT = 16,        /* questions whose time is known */
};

struct barrier {
    /* Requests in order of arrival. */
    struct request_list fresh;  /* in no question yet */
    struct request_list asked;  /* priv.read.question: the first that covers it */
    struct request_list known;  /* priv.read.index: what must be applied before it */
    uint64_t last_id;          /* the newest question; begins at submit.nonce */
    uint64_t answered_id;      /* the newest that was answered */
    uint64_t known_index;      /* the highest index that was answered */
    int64_t asked_ns;          /* when the newest was sent */
    int64_t sent_ns[BARRIER_SENT]; /* when the last ones were, by id % BARRIER_SENT */
    _Atomic bool are_overdue;  /* see replica_barriers_overdue */
};

void barrier_init(struct replica *r);
void barrier_ask(struct replica *r);                             /* asks for a read lease, though nobody waits */
void barrier_add(struct replica *r, struct request_list *fresh); /* from the mailbox */
void barrier_step(struct replica *r);                    /* after anything that may have changed */
void barrier_tick(struct replica *r, int64_t now_ns);    /* what was lost is asked again; expired ones are answered */
void barrier_refuse(struct replica *r, int err);         /* answers all */
/* Question `id` and all before it are served when the log is applied up to `index`. */
void barrier_answered(struct replica *r, uint64_t id, uint64_t index);
int64_t barrier_sent_ns(const struct replica *r, uint64_t id); /* when that question left; 0: not known any more */

#endif
