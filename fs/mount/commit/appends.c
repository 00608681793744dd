#include "fs/mount/commit/appends.h"

#include <sys/param.h>

#include "fs/mount/commit/commit.h"
#include "fs/mount/file/dirty.h"
#include "fs/mount/wait/pending.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

enum {
    DELAY_MS = 1000,
    COMMITS_MAX = 256, /* behind one barrier, so that requests are served in between */
};

static int64_t due_ns(const struct handle *h)
{
    return h->appender.since_ns + DELAY_MS * MS;
}

static void commit_appends(struct handle *h)
{
    const struct commit_call call = {
        .kind = COMMIT_UNASKED, .is_for_close = true, .is_unfinished = true, .is_background = true};

    if (!h->released && !handle_is_deleted(h))
        commit_start(h, &call);
}

static void majority_answered(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                              void *data)
{
    const int64_t now = clock_boottime_ns();
    struct inode_table *table = fs->inodes;

    (void)req, (void)rev, (void)ino, (void)data;
    table->appends_held_until_ns = err ? now + DELAY_MS * MS : 0;
    if (err || fs->has_left || fs->stage == FS_STOPPED)
        return;
    for (int n = 0; n < COMMITS_MAX && table->appenders && due_ns(table->appenders) <= now; n++) {
        struct handle *h = table->appenders;

        dirty_unlist_appender(h);
        if (h->draft.in_flight)
            dirty_note(h); /* it queues again */
        else
            commit_appends(h);
    }
}

int appends_tick(struct fs *fs)
{
    struct inode_table *table = fs->inodes;
    int64_t left_ns;

    if (!table->appenders || table->appends_held_until_ns == INT64_MAX || fs->has_left)
        return -1;
    left_ns = MAX(due_ns(table->appenders), table->appends_held_until_ns) - clock_boottime_ns();
    if (left_ns > 0)
        return (int)(left_ns / MS) + 1;
    if (!FAILPOINT("fs.commit.no_rest")) {
        table->appends_held_until_ns = INT64_MAX;
        pending_barrier(fs, NULL, majority_answered, NULL);
    }
    return DELAY_MS;
}

void appends_commit_all(struct fs *fs)
{
    while (fs->inodes->appenders) {
        struct handle *h = fs->inodes->appenders;

        dirty_unlist_appender(h);
        commit_appends(h);
    }
}
