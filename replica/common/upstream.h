/* upstream: the seam between asking and deciding.
 *
 * The files of client/ and apply/ ask for something: that a command is committed, how far a read
 * has to wait, that a session lives on. They do not know who decides. They reach that side only
 * through this table. A member's table leads to quorum/: the member decides itself while it leads,
 * and else sends to the leader. A reader's table leads to its parent (fleet/reader.c).
 *
 * All functions run on the loop's thread. */
#ifndef QFS_REPLICA_UPSTREAM_H
#define QFS_REPLICA_UPSTREAM_H

#include <stddef.h>
#include <stdint.h>

#include "replica/net/peer.pb-c.h"

struct replica;

struct upstream {
    uint32_t (*leader)(struct replica *r); /* whom to ask, perhaps ourselves; 0: nobody is known */
    uint64_t (*term)(struct replica *r);
    /* Every command up to this index of the log has been handed to the store thread. */
    uint64_t (*reached)(struct replica *r);
    /* As peer_send. */
    int (*send)(struct replica *r, uint32_t to, const Qfs__PeerMessage *m, const void *payload,
                size_t len);
    size_t (*unsent)(struct replica *r, uint32_t to); /* as peer_unsent, of the first hop */

    void (*pump)(struct replica *r); /* passes on the commands that wait */
    /* The answer comes by barrier_answered. A question may be lost. */
    void (*ask_read)(struct replica *r, Qfs__BarrierAsk *ask);
    /* The answer comes by keepalive_answered. False: the question could not be sent. */
    bool (*keep_alive)(struct replica *r, Qfs__KeepAlive *ask);
    void (*before_questions)(struct replica *r); /* drops the questions of an earlier term */
    void (*after_questions)(struct replica *r);  /* answers those that can be answered now */

    /* For install.c. */
    uint32_t (*donor)(struct replica *r);                /* whom to ask for a copy; 0: nobody */
    bool (*needs_copy)(struct replica *r);               /* the log alone cannot bring us up */
    void (*has_copy)(struct replica *r, uint64_t index); /* the store has all up to there now */
    bool (*resume)(struct replica *r);                   /* entries may follow. False: not yet */
};

#endif
