/* The answer to a request for a lock that has been granted.
 *
 * The kernel computes the offset of an append from the size that it has, and does not ask first.
 * For RWF_APPEND that offset is all that the daemon gets. So the kernel must have the right size
 * before the holder goes on. FUSE loop only. */
#ifndef QFS_FS_GRANTED_H
#define QFS_FS_GRANTED_H

#include "fs/mount/file/handle.h"

/* Answers at once, or when that is done. `h` holds the lock already. -ENOENT: the caller was killed
 * and does not get the answer. */
int granted_answer(fuse_req_t req, struct handle *h);

#endif
