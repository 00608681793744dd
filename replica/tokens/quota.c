/* The part of the quota that access tokens may fill. The rest is for the cluster's own users, such
 * as a leader's key, so that one token cannot stop them. */
#include "replica/member.h"

bool replica_tokens_may_add(struct replica *r, int64_t bytes)
{
    struct store_glance g;

    store_glance(r->store, &g);
    return bytes <= 0 || g.live_bytes + bytes <= g.quota - g.quota / 10;
}
