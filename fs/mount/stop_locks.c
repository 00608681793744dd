#include "fs/mount/stop_locks.h"

#include <string.h>
#include <sys/param.h>

#include "fs/mount/commit/flock.h"
#include "fs/mount/control/control.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { SILENCE_S = 2, GRACE_MAX_S = 60 };

/* umount -f ends the connection, but cannot remove a mount that is in use. */
static bool is_still_mounted(const struct fs *fs)
{
    char dev[32], type[64];

    return proc_find_mount(fs->opt->mountpoint, dev, type) && !strcmp(dev, fs->dev);
}

/* All of them, since a job's output may be written by a process that holds no lock. */
static void drop_unfinished_contents(struct fs *fs)
{
    for (const struct inode *in = fs->inodes->by_node; in; in = in->hh.next) {
        for (struct handle *h = in->handles; h; h = h->next) {
            const bool is_all_sent = h->draft.in_flight && !draft_is_dirty(&h->draft);

            if (h->writable && !h->released && !is_all_sent)
                draft_write_failed(h, QE_SHUTDOWN);
        }
    }
}

void stop_locks_await_holders(struct stop_locks *s, int seconds)
{
    s->await_until_ns = clock_boottime_ns() + seconds * SECOND;
}

void stop_locks_begin(struct fs *fs, struct stop_locks *s, bool is_gone)
{
    /* After an unmount all files are closed, although the kernel may not have sent each RELEASE. */
    s->may_have_holders = !is_gone || is_still_mounted(fs);
    if (fs->stage != FS_SERVING || is_gone)
        return;
    s->told_ns = clock_boottime_ns();
    if (s->await_until_ns)
        drop_unfinished_contents(fs);
    flock_break(fs);
    claim_break(fs);
}

/* `quorumfs lock` goes on polling during the grace of its job. */
bool stop_locks_waits(const struct fs *fs, const struct stop_locks *s)
{
    const int64_t now = clock_boottime_ns();

    if (now < s->await_until_ns && locks_any_held(fs))
        return true;
    if (!s->told_ns || now - s->told_ns >= GRACE_MAX_S * SECOND)
        return false;
    return now - MAX(s->told_ns, claim_polled_ns(fs)) < SILENCE_S * SECOND &&
           (flock_is_polled(fs) || claim_is_polled(fs));
}

void stop_locks_close(struct fs *fs, struct stop_locks *s)
{
    const bool must_expire = s->may_have_holders && locks_any_held(fs);

    if (must_expire) {
        log_info("lock", "locks are still held, so they pass on only after session-ttl");
        replica_save_session(fs->replica, &s->session);
    }
    claim_close(fs, must_expire || fs->has_left);
}
