/* Tells `health` of the keys that block clients. A client that was denied is remembered, and its
 * range is looked at again until it is free, or the client has not been denied for a while.
 *
 * A user who asks for a secret is denied, and leaves it at that. A program that is blocked asks
 * again and again. So the denials decide, and the age of the key does not. A restart forgets them,
 * and a blocked client soon brings new ones. troubleshooting.md has the exact rule. */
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
/* Forgets the local clients that act by roles now, and tells of ignored users and roles. */
void blocked_check_rights(struct blocked *all);

#endif
