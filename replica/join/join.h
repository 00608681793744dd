/* join: replica_join for a member that replaces itself (../quorum/replace.h). */
#ifndef QFS_REPLICA_JOIN_H
#define QFS_REPLICA_JOIN_H

#include "replica/dir/dir.h"
#include "replica/dir/keys.h"
#include "replica/net/peer.pb-c.h"

struct join_predecessor {
    struct dir_identity id;
    Qfs__Predecessor message;
    EVP_PKEY *key;             /* its key, which the new member keeps; NULL without TLS */
    const uint8_t *member_key; /* as the table has it for the member that is asked */
};

/* As replica_join. QE_STALE: the cluster refuses for good. QE_LOCKED: the old member is connected.
 */
int join_as_successor(const struct replica_join *opt, const struct join_predecessor *old,
                      uint32_t *id, struct buf *why);

#endif
