/* What a close(2) does: whether it commits, and which locks end with it. FUSE loop only. */
#ifndef QFS_FS_CLOSE_H
#define QFS_FS_CLOSE_H

#include "fs/mount/file/handle.h"

/* FLUSH: a process closes a descriptor. `owner` is the process's lock owner. Replies. */
void close_flush(fuse_req_t req, struct handle *h, uint64_t owner);
/* RELEASE: the last descriptor of all is closed. What was not committed by then is; then the flock
 * goes, and the open file's reference with it. */
void close_release(struct handle *h);

/* The connection with the kernel has ended, and with it all open files. RELEASEs that were not read
 * yet are lost. */
void close_gone(struct fs *fs);

#endif
