/* successor: a reader's directory for another cluster is made inside the one that is in use, and
 * takes its place when nobody serves that. So a reader has a whole copy at every moment.
 *
 *   DIR/next          is being made; nobody looks at it
 *   DIR/next.ready    is whole; the old files are still there, or some of them
 *   DIR/next.moving   the old files are gone, and these move up one by one
 *
 * After a crash at any step, the next start goes on from there. */
#ifndef QFS_REPLICA_SUCCESSOR_H
#define QFS_REPLICA_SUCCESSOR_H

#include "replica/dir/dir.h"

int successor_seal(const struct dir *d, struct buf *why); /* DIR/next is whole */
bool successor_waits(const struct dir *d);
/* With the lock of DIR. It does nothing unless a successor waits. */
int successor_take(const struct dir *d, struct buf *why);

#endif
