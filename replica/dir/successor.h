/* successor: a machine that joins again makes its new directory inside the old one. That takes
 * the old one's place when nobody serves it. So the machine has a whole copy at every moment.
 *
 *   DIR/next          is being made; nobody looks at it
 *   DIR/next.ready    is whole; the old files are still there, or some of them
 *   DIR/next.moving   the old files are gone, and these move up one by one
 *
 * A reader's old files are deleted. A member's move to DIR/replaced.
 * After a crash at any step, the next start goes on from there. */
#ifndef QFS_REPLICA_SUCCESSOR_H
#define QFS_REPLICA_SUCCESSOR_H

#include "replica/dir/dir.h"

int successor_seal(const struct dir *d, struct buf *why);         /* DIR/next is whole */
int successor_seal_keeping(const struct dir *d, struct buf *why); /* the old files stay */
bool successor_keeps_old(const struct dir *d);                    /* they are in DIR/replaced */
int successor_drop_old(const struct dir *d, struct buf *why);
bool successor_waits(const struct dir *d);
/* With the lock of DIR. It does nothing unless a successor waits. */
int successor_take(const struct dir *d, struct buf *why);

#endif
