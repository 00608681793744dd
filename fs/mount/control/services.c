/* What the mount hands to fs/service. */
#include <stdatomic.h>

#include "fs/mount/commit/close.h"
#include "fs/mount/locks/client.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/wait/work.h"

void control_warn(struct fs *fs)
{
    if (fs->unseen[CLOSE_FOREIGN])
        replica_warn(fs->replica, CLOSE_FOREIGN,
                     "programs outside of this daemon's pid namespace write here, and their closes "
                     "do not wait for the commit: "
                     "start the container with pid: host (--pid=host)");
    if (fs->unseen[CLOSE_FORBIDDEN])
        replica_warn(fs->replica, CLOSE_FORBIDDEN,
                     "this daemon may not inspect programs that write here, and their closes do "
                     "not wait for the commit: it lacks the capability SYS_PTRACE");
}

void control__describe(struct fs *fs, struct control_facts *out)
{
    control_warn(fs);
    out->failed_commits = atomic_load(&fs->failed_commits);
    out->old_reads = atomic_load(&fs->old_reads);
    out->dropped_writes = atomic_load(&fs->dropped_writes);
    out->lock_repairs = locks_repairs(fs);
    out->keeper = fs->keeper;
}

static bool stops(void *fs)
{
    return work_stopping(fs);
}

struct cancel control__until_stop(struct fs *fs)
{
    return (struct cancel){stops, fs};
}
