/* Tells `health` of the keys that block clients. A client that was denied is remembered, and its
 * range is looked at again until it is free, or the client has not been denied for a while.
 *
 * Being denied is normal for a user who asks for a secret, and must not let that user make the
 * cluster unhealthy for good. So a key counts only if somebody else has put it in the client's way:
 *
 * - root has, below a directory of the client. That counts for as long as it lasts.
 * - anybody has, lately, in a directory that the client lists or watches. */
#ifndef QFS_FS_ETCD_KEYS_BLOCKED_H
#define QFS_FS_ETCD_KEYS_BLOCKED_H

#include "fs/etcd/keys/keys_parts.h"

enum denied_call { DENIED_READ, DENIED_WATCH, DENIED_PUT };

struct denial {
    struct store_user user;
    enum denied_call call;
    struct store_range range;
    struct store_bytes key; /* in the range; it may be the cause */
};

int blocked_open(struct api_server *server);
void blocked_stop(struct blocked *all);  /* it forgets all clients, and takes no more */
void blocked_close(struct blocked *all); /* NULL is fine */
/* Copies the denial. It does not read the store, so it may be called within a transaction. */
void blocked_note(struct blocked *all, const struct denial *denial);
/* Forgets the local clients that act by roles now. */
void blocked_check_rights(struct blocked *all);

#endif
