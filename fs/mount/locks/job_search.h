/* Whether a write or a read is made under a lock on any file, as in `flock LOCK sh -c 'echo v >
 * f'`. */
#ifndef QFS_FS_JOB_LOCK_H
#define QFS_FS_JOB_LOCK_H

#include "fs/mount/file/handle.h"

enum { JOB_LOCKS_SEARCHED_MAX = 100000 };

/* Whether a process of that session holds a lock. Each lock that is looked at is taken off
 * `*budget`. The answer is also yes if that is used up, or the store cannot be read. FUSE loop. */
bool job_may_hold_lock_within(struct fs *fs, pid_t session, int *budget);
/* The same for a read. A lock that was given back does not count, although the store may have it.
 */
bool job_may_read_under_lock(struct fs *fs, pid_t session);
/* The same for a writer, with a budget of its own. False: the loop has searched enough for now, so
 * ask later. */
bool job_find_lock(const struct handle *writer, bool *may_hold);

#endif
