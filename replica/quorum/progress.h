/* progress: what the members tell each other so that one sick machine does no harm. The message
 * Progress goes out once a second, and with the next tick when something in it has changed.
 *
 *   how far its log is on disk      an old copy is recognized by that: ../dir/high_water.h
 *   whether it stalls               it does not count as a reserve then: stall.h
 *   its wall clock                  the voters' median is the time: ../common/steady.h
 *
 * Raft loop only, unless a function says otherwise. */
#ifndef QFS_REPLICA_PROGRESS_H
#define QFS_REPLICA_PROGRESS_H

#include <pthread.h>
#include <stdatomic.h>

#include "replica/dir/high_water.h"
#include "replica/guard/guard.h"
#include "replica/net/peer.pb-c.h"
#include "replica/quorum/stall.h"

struct progress_peer { /* what another member has said last */
    uint32_t id;
    int64_t heard_ns;        /* 0: never */
    int64_t clock_offset_ns; /* its wall clock less our boot time */
    uint64_t applied;
    bool is_stalled, is_leaderless;
};

struct progress_state {
    struct stall stall;
    struct high_water high_water;
    Qfs__Progress told;
    int64_t told_ns, padded_ns;

    pthread_mutex_t lock; /* the loop holds it to change `peers`, and other threads to read them */
    struct progress_peer peers[GUARD_MEMBERS_MAX];
    unsigned n_peers;
    _Atomic int64_t tick_ns; /* 0: the loop has not run yet */
    _Atomic enum stall_kind stall_kind;
};

void progress_init(struct replica *r);
void progress_fini(struct replica *r);
void progress_tick(struct replica *r, int64_t now_ns);
void progress_up(struct replica *r, uint32_t id); /* there is a new connection to that member */
bool progress_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m);
void progress_heard(struct replica *r, raft_id leader, const struct raft_append_entries *ae);

/* For the handshake: our position, and the verdict on that of another member. */
void progress_position(struct replica *r, Qfs__LogPosition *out);
bool progress_is_outdated(struct replica *r, uint32_t id, const Qfs__LogPosition *position,
                          char *text, size_t size);

/* Any thread. */
struct progress_peer progress_of(struct replica *r, uint32_t id); /* zeros if it has said nothing */
enum stall_kind progress_stall(struct replica *r);                /* of this member */
bool progress_others_do_better(struct replica *r); /* it stalls, and a majority does not */

#endif
