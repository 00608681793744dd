/* own_key: the key of this member, from the file to the table of members. Each member has one from level 2 of the store on: in a
 * closed cluster the others let it in by that; an open one can be closed when all have theirs.
 *
 *   DIR/member.pem   the key in use, with the certificates of it
 *   its row          the key that the others count on. Where it is another one, the new one is told; until then the old one vouches for it.
 *
 * All but own_key_open belongs to the raft loop. */
#ifndef QFS_REPLICA_OWN_KEY_H
#define QFS_REPLICA_OWN_KEY_H

#include <stdatomic.h>

#include "replica/dir/keys.h"
#include "replica/net/tls.h"
#include "replica/replica.h"

struct own_key {
    struct keys keys;        /* owned; without a key: there is none yet */
    struct tls_side *side;   /* owned; the same, for connections */
    EVP_PKEY *signer;        /* counted; the same, for any thread; under replica.lock */
    uint8_t print[STORE_KEY_SIZE];
    struct replica_request req; /* tells it, while `telling` */
    _Atomic bool telling;
    _Atomic unsigned n_wanted, n_tried; /* replacements; they differ while a new key is wanted */
    struct replica_asker asker; /* of the last one; under replica.lock */
    int64_t told_ns;         /* when that was last tried */
    uint64_t known_index;    /* who has applied the log up to here knows the present key; 0: it is not in the table yet */
    _Atomic unsigned n_needed; /* the certificates of the chain that some member may still need */
    _Atomic int64_t drops_rev; /* for replica_key_check; -1: the chain has room for another key */
};

int own_key_open(struct replica *r, struct buf *why); /* at the start, before there are connections. QE_CORRUPT, QE_IO with a sentence */
void own_key_step(struct replica *r, int64_t now_ns);  /* makes it, and tells it */
int own_key_show(struct replica *r); /* the certificates of `authority` are others: new connections show them. QE_NOMEM: the old ones */
int own_key_read(const char *dir, struct keys *k); /* DIR/member.pem; any thread */
void own_key_fini(struct replica *r);

#endif
