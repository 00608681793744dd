/* Requests that have to wait for a commit which is not their own:
 *   - those that come behind a close(2) which did not wait for its commit (close.c). Whoever asks
 *     for the file then must see what was written;
 *   - those before which rules.h puts a commit;
 *   - the open of a second process that shares a new file (order.h).
 * They are kept until the commit is settled: as the bytes that the kernel sent, of which libfuse
 * knows nothing yet. So a signal does not end their wait (compare numbers.h), but late_tick limits
 * it. FUSE loop only. */
#ifndef QFS_FS_LATE_H
#define QFS_FS_LATE_H

#include "fs/mount/file/inode.h"

/* Around a commit for which no close waits. */
void late_begin(struct fs *fs, struct inode *in);
void late_end(struct fs *fs, struct inode *in);
/* Whether a request has to wait. Then it was copied, and late_serve will give it to libfuse. */
bool late_keep(struct fs *fs, const struct fuse_buf *request);
/* Gives libfuse the requests that need not wait any more. */
void late_serve(struct fs *fs);
/* Ends the waits that are overdue (waiter.h). `fail` answers a request that cannot be served before its commit.
 * Returns in how many ms it wants to be called again, or -1. */
typedef bool (*late_fail_cb)(int device, uint64_t unique, int error);
int late_tick(struct fs *fs, late_fail_cb fail);
/* The requests that wait will never be served. The writes among them count as failed. */
void late_abandon(struct fs *fs);
int late_open(struct fs *fs);   /* 0 or QE_NOMEM */
void late_close(struct fs *fs); /* requests that wait are dropped: the connection ends */

#endif
