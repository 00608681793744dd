/* The file DIR/join, which is there from the first try to join a cluster until one has succeeded.
 * It keeps the directory from becoming a cluster of its own. And it has what the cluster knows a
 * newcomer by, so that a second try goes on as the same member, without a new invitation:
 *
 *   nonce NUMBER
 *   address HOST:PORT
 *   the key in PEM, if the newcomer was invited */
#ifndef QFS_REPLICA_JOIN_MARK_H
#define QFS_REPLICA_JOIN_MARK_H

#include "replica/dir/dir.h"
#include "replica/dir/keys.h"

/* What an earlier try for this address has left. `keys` is NULL for a newcomer without an
 * invitation. False: there was no such try, and nothing is changed. A copy of the directory on
 * another machine has another address, so it becomes another member. */
bool join_mark_read(const struct dir *d, const char *address, uint64_t *nonce, struct keys *keys);
int join_mark_write(const struct dir *d, const char *address, uint64_t nonce,
                    const struct keys *keys, struct buf *why);
/* When the directory is a member's. A mark that stays does no harm then. */
void join_mark_remove(const struct dir *d);

#endif
