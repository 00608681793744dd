/* admit: lets guests become members; join.c is the other end. The member that is asked writes
 * the new one into the table of members. The leader then takes it into raft's configuration by
 * itself (change.h). Raft loop only. */
#ifndef QFS_REPLICA_ADMIT_H
#define QFS_REPLICA_ADMIT_H

#include <stdatomic.h>
#include <stdint.h>

#include "replica/net/peer.h"
#include "replica/quorum/replace.h"
#include "replica/replica.h"

struct admission { /* a guest that waits for its id */
    struct replica *r;
    struct peer_guest *guest;    /* NULL: it is gone */
    struct replica_request req;  /* under way while `busy` */
    bool busy;
    bool is_reader;
    char address[STORE_ADDRESS_MAX + 1]; /* of a reader: the name of its machine */
    uint64_t nonce;
    uint32_t forget_after_s; /* of a reader */
    uint8_t keys[2 * STORE_KEY_SIZE];
    bool has_keys;
    struct replacement replacement; /* under way in place of `req`, if its old_id is not 0 */
    _Atomic bool done;           /* answered; err and id may be read */
    int err;
    uint32_t id;
};

struct admit {
    struct admission list[PEER_GUESTS_MAX];
};

bool admit_message(struct replica *r, struct peer_guest *g, const Qfs__PeerMessage *m); /* false: it is of another kind */
void admit_guest_gone(struct replica *r, const struct peer_guest *g);
void admit_step(struct replica *r);

#endif
