/* hooks: what the lower folders tell the higher ones. start.c sets the table before any thread
 * starts. No function is called under a lock. */
#ifndef QFS_REPLICA_HOOKS_H
#define QFS_REPLICA_HOOKS_H

#include <stddef.h>
#include <stdint.h>

#include "replica/net/peer.pb-c.h"
#include "store/store.h"

struct replica;

struct member_hooks {
    /* On the store thread. */
    void (*result)(struct replica *r, const struct store_result *result);
    bool (*is_local)(struct replica *r, uint64_t session, uint64_t seq);
    void (*lives)(struct replica *r, const struct store_life_event *events, size_t n);
    void (*locks)(struct replica *r); /* some have changed; may be NULL */
    void (*lives_anew)(struct replica *r, struct store_reader *reader); /* after an install */
    void (*state)(struct replica *r, uint64_t index, int64_t rev, uint64_t hash);
    void (*compact)(struct replica *r); /* it is time to look at how much history there is */
    int (*rewrite)(struct replica *r, uint64_t wipe); /* as rewrite_database */

    /* On the loop of a member. As peer_send, to a member or to a reader. */
    int (*send)(struct replica *r, uint32_t to, const Qfs__PeerMessage *m, const void *payload,
                size_t len);
    /* On the loop of a member. As seen_note. */
    void (*seen)(struct replica *r, uint32_t id, uint32_t forget_after_s, bool direct);

    /* On any thread. */
    uint64_t (*session)(struct replica *r);              /* as replica_session */
    int (*warnings)(struct replica *r, struct buf *out); /* as replica_warnings */
    void (*failed)(struct replica *r);                   /* once: answers all that waits */
};

#endif
