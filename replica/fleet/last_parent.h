/* The file DIR/parent: the id and the address of a reader's parent. A reader that starts calls that
 * one first, so that the tree stands again after a blackout. It is only a hint, and is not flushed.
 */
#ifndef QFS_REPLICA_LAST_PARENT_H
#define QFS_REPLICA_LAST_PARENT_H

#include "replica/relay/relay.h"

void last_parent_read(const char *dir, struct relay_peer *out); /* id 0: there is none */
void last_parent_write(const char *dir, const struct relay_peer *parent);

#endif
