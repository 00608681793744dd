/* Calls of commit_start that have to wait for an earlier commit of their file:
 *   - a commit of a file whose first commit is on its way, since only its result says which inode
 *     has the name;
 *   - an fsync or close that finds the edits already sent by another thread;
 *   - a commit behind one that its writer has not asked for, or that may meet a conflict, since it
 *     must not take effect if that one fails;
 *   - for the same reason, one that would outlive the opener, behind an fsync that would not;
 *   - a commit of a file in leases/NAME/keys, since the earlier one may create the file again.
 *
 * The earlier commit may be that of a close, which can take far longer than `timeout`. Only another
 * close waits that long. FUSE loop only. */
#ifndef QFS_FS_WAITER_H
#define QFS_FS_WAITER_H

#include "fs/mount/commit/commit.h"

enum { WAITER_TICK_MS = 100 };

void waiter_add(struct handle *h, const struct commit_call *call);
/* A commit of the open file is settled with this result. */
void waiters_note(const struct handle *h, int err);
/* Serves the calls that need not wait any more. */
void waiters_run(struct inode *in);
/* Fails the calls that are overdue, and lets killed callers go. Returns in how many ms it wants to
 * be called again, or -1. */
int waiters_tick(struct fs *fs);
/* Whether a close has waited for `close-timeout` behind the commits of that file. */
bool waiters_have_late_close(const struct inode *in);
/* Whether a call other than a close has waited long enough for a commit: a command of its own would
 * have failed by now. */
bool waiter_is_overdue(struct fs *fs, int64_t since_ns);

#endif
