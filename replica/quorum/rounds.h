/* rounds: does this member still lead? A leader may have been replaced without knowing it. So
 * before it answers what must be true now (a read barrier, barrier.c; a keepalive, tenure.c), a
 * majority of the voters must confirm its term, in answer to a question that was sent after the
 * request came (TermCheck).
 *
 * Who confirms: the leader itself; the member that asks, if it is a voter, because its request
 * names its term; and as many other voters as a majority needs. They are asked in rounds, which
 * all open requests share. So with three members one round trip is enough.
 *
 * Who is asked: the voters that answered first when all were asked, as many as a majority needs.
 * The others could not change the result. If one of them is late (ROUNDS_LATE_MS), all are
 * asked. All are also asked once in ROUNDS_ALL_EVERY rounds, so that those who are asked stay
 * the quickest.
 *
 * Why it is enough: a later leader was elected by a majority that had its term by then. Terms
 * never go back, so some voter of every majority would refuse ours. No later leader was elected,
 * then, before the question was sent.
 *
 * Promises: with its answer a voter may promise neither to vote nor to stand for election for
 * GUARD_PROMISE_MS, or for GUARD_PROMISE_LONG_MS. While the promises of a majority count, nobody can be elected, and the
 * leader need not ask (rounds_promised). It counts a promise from when it asked for it, and a
 * fifth shorter, because clocks differ in rate. Keepalives make use of promises: they are asked
 * for anew while they save keepalives a round, else once in ROUNDS_ALL_EVERY rounds. So do read
 * leases (fresh.h), which keep them up while somebody reads. A leader that hands over, or changes
 * who votes, lets them run out first (rounds_free).
 *
 * Everything here belongs to the raft loop. */
#ifndef QFS_REPLICA_ROUNDS_H
#define QFS_REPLICA_ROUNDS_H

#include <stdint.h>

#include "replica/guard/guard.h"
#include "replica/net/peer.pb-c.h"

struct replica;

enum {
    ROUNDS_OPEN = 4,       /* begun and not confirmed */
    ROUNDS_LATE_MS = 5,    /* after that an answer is late */
    ROUNDS_ALL_EVERY = 64, /* rounds: one of so many asks all */
    ROUNDS_BEGUN = 8,      /* newest rounds whose beginning is known */
    ROUNDS_PROMISE_MS = GUARD_PROMISE_MS - GUARD_PROMISE_MS / 5,
    ROUNDS_LONG_MS = GUARD_PROMISE_LONG_MS - GUARD_PROMISE_LONG_MS / 5, /* the same of a long one */
};

struct rounds_question { /* part of what waits for its confirmation */
    uint32_t from;       /* the asker; may be the leader itself */
    bool vouched;        /* the asker, in asking, said that its term is still ours */
    uint64_t round;      /* the first round that began after the question came; 0: none yet */
};

struct rounds {
    uint64_t term;             /* of all below */
    uint64_t round;            /* the newest that was begun */
    struct rounds_confirmed {
        raft_id id;
        uint64_t round;        /* the newest that this voter has answered */
        int64_t promised_ns;   /* until then its promise counts here */
    } confirmed[GUARD_MEMBERS_MAX];
    unsigned n_confirmed;
    raft_id voters[GUARD_MEMBERS_MAX]; /* as of the last step */
    unsigned n_voters;

    /* Who is asked. */
    raft_id quick[GUARD_MEMBERS_MAX]; /* the voters that have answered, in the order of their answers to `all` */
    unsigned n_quick;
    unsigned n_all;            /* of them have answered `all` */
    uint64_t all;              /* the newest round of which all were asked */
    uint64_t late;             /* what waits for this round or an earlier one when rounds_late is called waits too long; 0: no such call to come */

    /* Promises. */
    struct { uint64_t round; int64_t ns, counts_ns; } begun[ROUNDS_BEGUN]; /* by round % ROUNDS_BEGUN; for so long a promise counts that it asked for */
    int64_t bound_ns;          /* until then a promise that was asked for can bind a voter */
    int64_t asked_ns;          /* when promises were last asked for */
    int64_t free_until_ns;     /* none is asked for before this */
    int64_t paid_ns;           /* when they last saved a round */
    bool eager;                /* tests: they are asked for whether that pays or not */

    /* What a step finds out from those who have questions. */
    bool without;              /* one is in no round yet */
    bool promise;              /* promises are wanted, */
    bool lasting;              /* long ones: for read leases */
    bool ageing;               /* those that there are are half over: a round for their sake */
    uint64_t oldest;           /* the oldest round that one waits for; 0: none */
};

bool rounds_lead(struct replica *r);                  /* this member leads, as far as it knows */
void rounds_renew(struct replica *r);                 /* before a question is taken: those of another term are dropped, and asked again */
bool rounds_confirmed(struct replica *r, const struct rounds_question *q);
bool rounds_promised_until(struct replica *r, int64_t ns); /* the promises of a majority count for longer than that */
bool rounds_promised(struct replica *r);              /* within a step: nobody else can be elected now; and promises are kept up */
int64_t rounds_promised_end(struct replica *r);       /* until then the promises of a majority count; 0: none do */
void rounds_keep(struct replica *r);                  /* within a step: promises are kept up for read leases */
bool rounds_is_pair(const struct replica *r, raft_id other); /* within a step: that member and this one are a majority of the voters */
void rounds_note_promise(struct replica *r);          /* a long promise is asked for outside a round */
bool rounds_free(struct replica *r);                  /* no promise that was asked for binds a voter; and none is asked for in the next second */
void rounds_wait(struct replica *r, const struct rounds_question *q); /* within a step: it waits */
void rounds_step(struct replica *r);                  /* answers what is confirmed, begins a round for the rest */
void rounds_tick(struct replica *r);                  /* what was lost is asked again */
void rounds_late(struct replica *r);                  /* ROUNDS_LATE_MS after loop_call_late */
bool rounds_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m); /* false: not ours */

#endif
