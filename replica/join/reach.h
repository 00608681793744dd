/* reach: what a member that starts tells the others of its address, where its settings leave that open. */
#ifndef QFS_REPLICA_REACH_H
#define QFS_REPLICA_REACH_H

#include <stddef.h>

struct replica;

/* When `listen` is a name that the cluster has not heard of before, and only this machine takes
 * it for loopback: asks the owner's hook, and changes the options to `wider`, which has to last
 * as long as they do. */
void reach_name(struct replica *r, char *wider, size_t size);
/* For a member that listens on all interfaces and has no address in the table, or an old one:
 * the one from which it reaches another member. Leaves `out` alone when there is nothing to
 * tell. */
void reach_find(struct replica *r, char *out, size_t size);

#endif
