/* reach: what a member that starts tells the others of its address, where its settings leave that open. */
#ifndef QFS_REPLICA_REACH_H
#define QFS_REPLICA_REACH_H

#include <stddef.h>

struct replica;

/* When `listen` is a name that the cluster has not heard of before, and only this machine takes
 * it for loopback: asks the owner's hook, and changes the options to `wider`, which has to last
 * as long as they do. */
void reach_name(struct replica *r, char *wider, size_t size);
/* Whether a name in `listen` stands for all its addresses. Up to 0.5.0 it stood for the first one,
 * and the others may be in networks where the owner wants no open port. So it does only if it was
 * given with TLS to a new data directory, or as a new address. A file in DIR/raft remembers that. */
bool reach_each_address(struct replica *r);
/* For a member that listens on all interfaces and has no address in the table, or an old one:
 * the one from which it reaches another member. Leaves `out` alone when there is nothing to
 * tell. */
void reach_find(struct replica *r, char *out, size_t size);

#endif
