/* install: a member that is too far behind for the log gets the leader's database.
 *
 *   the guard holds the leader's InstallSnapshot and calls install_wanted (raft loop)
 *   ASKING     the leader makes a copy for us (copy.h)
 *   FETCHING   it comes piece by piece into the next database file; serving what we have goes on
 *   VERIFYING  one of libuv's workers looks it over
 *   SWITCHING  the store thread: CURRENT names it, the store goes on with it, readers follow
 *   RELEASING  libraft gets the message, and drops its log for the marker
 *
 * If a fetch from the leader fails, the other members are asked by turns: quorum/upstream.c.
 * A newer InstallSnapshot, another leader, a broken connection: the fetch goes on where it was, if its donor answers and its copy
 * will do. Else it begins anew. A crash at any
 * moment leaves a member that comes up and is sent the message again; once CURRENT names the copy, that will do at once. */
#ifndef QFS_REPLICA_INSTALL_H
#define QFS_REPLICA_INSTALL_H

#include <raft.h>
#include <stdatomic.h>
#include <stdint.h>
#include <uv.h>

#include "replica/apply/fetch.h"

struct replica;

enum {
    INSTALL_AGAIN_MS = 3000, /* nothing came for so long: ask again */
    INSTALL_SPARE_BYTES = 16 << 20, /* stay free beside the copy */
    INSTALL_TRIES = 10       /* then from the beginning. Those without a way to any donor do not count */
};

struct install {
    enum install_at { INSTALL_IDLE, INSTALL_ASKING, INSTALL_FETCHING, INSTALL_VERIFYING, INSTALL_SWITCHING, INSTALL_RELEASING } at;
    uint64_t needed;        /* the index that the held message stands for */
    bool replaces;          /* the database may have shown wrong things: the copy takes its place, however far both are */
    bool mends;             /* a member wants the copy although its log is whole: quorum/mend.h */
    uint32_t from;          /* whose database */
    uint32_t refuser;       /* the donor of the last fetch that has failed; or 0 */
    struct fetch fetch;     /* from ASKING to SWITCHING */
    uint64_t tickets;       /* given out */
    int64_t asked_ns;       /* when we last asked for something */
    unsigned tries;         /* since something came */
    unsigned failures;      /* of fetches, since the start; a busy member is none */
    _Atomic bool is_needed; /* the log alone cannot bring this member up, also between two tries */
    _Atomic int failure;    /* why the last try has failed, while is_needed; or 0 */
    int64_t wants_bytes;    /* of the last copy, if that did not fit on our disk; else 0 */
    bool was_set_aside;      /* store thread: the old database had another history */
    bool is_forced, hides_changes; /* SWITCHING: also if ours is as far; what has changed is not known */
    uv_work_t work;         /* VERIFYING */
    int err;                /* of verifying */
    struct buf why;         /* of verifying */
    _Atomic bool switched;  /* the store thread is through with SWITCHING */
};

void install_wanted(struct replica *r, uint32_t leader, uint64_t index); /* the guard's hook */
bool install_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m, const uint8_t *payload, size_t len); /* false: not ours */
void install_arriving(struct replica *r, uint32_t from); /* more of an unfinished message has come from that member */
void install_moved(struct replica *r); /* the way to the donor is another one: what was under way is lost */
void install_abandon(struct replica *r); /* ends a try of `mends`, before all pieces have come */
void install_tick(struct replica *r, int64_t now_ns);
void install_switch(struct replica *r); /* the store thread, in the order of its queue */
void install_fini(struct replica *r);

#endif
