/* Keeps other users out of a data directory. Whoever writes there calls dir_lock, which calls this.
 */
#ifndef QFS_REPLICA_PRIVATE_H
#define QFS_REPLICA_PRIVATE_H

#include "store/base/buf.h"

/* Takes all rights of group and others from the directory and from our files in it, and sets the
 * umask of the process, so that new files get none. QE_ACCES with a sentence: a file stays open. */
int private_make(const char *path, struct buf *why);

#endif
