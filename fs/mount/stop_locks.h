/* What becomes of held locks when the mount ends. The holders that poll are told, and waited for.
 * If any holder is left then, the daemon does not end its session. So the locks expire, as after a
 * power failure. FUSE loop only. */
#ifndef QFS_FS_MOUNT_STOP_LOCKS_H
#define QFS_FS_MOUNT_STOP_LOCKS_H

#include "fs/mount/fs.h"

struct stop_locks {
    int64_t told_ns;        /* when the holders were told; or 0 */
    int64_t await_until_ns; /* see stop_locks_await_holders; or 0 */
    bool may_have_holders;
    struct replica_saved_session session; /* replica writes here until it has stopped */
};

/* Before stop_locks_begin: `quorumfs stop --end-holders` ends all holders within so many seconds,
 * which is the value of its SIGTERM. They are waited for, and unfinished contents are dropped. */
void stop_locks_await_holders(struct stop_locks *s, int seconds);
/* Called for each cause of the end. `is_gone`: the connection to the kernel has ended. */
void stop_locks_begin(struct fs *fs, struct stop_locks *s, bool is_gone);
bool stop_locks_waits(const struct fs *fs, const struct stop_locks *s);
void stop_locks_close(struct fs *fs, struct stop_locks *s); /* also if the mount stays */

#endif
