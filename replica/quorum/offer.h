/* offer: lets a follower commit its own commands without waiting for the leader's word. Of three
 * voters, it and the leader are a majority. ../doc/offers.md has the rules, and says why they are
 * safe. Raft loop only. */
#ifndef QFS_REPLICA_OFFER_H
#define QFS_REPLICA_OFFER_H

#include "replica/guard/guard.h"
#include "replica/net/peer.pb-c.h"

struct replica;

struct offer_taker { /* a follower, as the leader knows it */
    raft_id id;
    bool takes_offers;
    uint64_t proposed; /* the last entry with one of its commands */
    uint64_t sent;     /* the highest index that it was offered */
    uint64_t open;     /* it may have committed up to here; below `sent` after a withdrawal */
    uint64_t at_tick;  /* `open` at the last tick */
    uint64_t timed;    /* an offer that is not committed yet, or 0 */
    int64_t timed_ns;  /* when that was sent */
    int64_t paused_until_ns;
};

struct offers {
    uint64_t term; /* of the leadership that these belong to */
    struct offer_taker takers[GUARD_MEMBERS_MAX];
    unsigned n;
    uint64_t commit_at_tick;
    bool has_laggard; /* a voter lacks what was committed at the tick before the last */
};

void offer_note_sender(struct replica *r, raft_id member, bool takes_offers); /* of commands */
void offer_note_proposed(struct replica *r, raft_id member); /* its command is in the last entry */
void offer_step(struct replica *r);                          /* sends the offers that are due */
void offer_tick(struct replica *r); /* withdraws those that have led to no commit */
/* No follower has committed more than this by an offer of the present leadership. */
uint64_t offer_highest(struct replica *r);
/* False: the message is of another kind. */
bool offer_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m);

#endif
