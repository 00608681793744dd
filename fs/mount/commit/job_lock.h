/* Whether a write was made under a lock on any file, as in `flock LOCK sh -c 'echo v > f'`. */
#ifndef QFS_FS_JOB_LOCK_H
#define QFS_FS_JOB_LOCK_H

#include "fs/mount/file/handle.h"

/* Whether a process of the writer's session holds a lock. The answer is also yes if this member has
 * too many locks to search them, or the store cannot be read. FUSE loop only. */
bool job_may_hold_lock(const struct handle *writer);
/* The same for one of many writers. Each lock that is looked at is taken off `*budget`. */
bool job_may_hold_lock_within(const struct handle *writer, int *budget);

#endif
