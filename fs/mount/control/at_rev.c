#include "fs/mount/control/at_rev.h"

#include <assert.h>

#include "store/base/clock.h"

void at_rev_wait(fuse_req_t req, enum at_kind kind, int64_t value, pending_settle_cb settle, void *data)
{
    struct fs *fs = fs_of(req);
    struct store_glance g;

    replica_glance(fs->replica, &g);
    if (kind == AT_NOTHING || (kind == AT_REVISION && value <= g.rev) || !replica_barrier_needed(fs->replica) || fs->opt->reads_local)
        settle(fs, req, 0, 0, 0, data);
    else
        pending_newest(fs, req, settle, data);
}

int at_rev(struct fs *fs, enum at_kind kind, int64_t value, int64_t *rev)
{
    struct store_glance g;
    int err = 0;

    assert(kind != AT_NOTHING);
    if (kind == AT_TIME && value > clock_realtime_ns() && value > replica_time_ns(fs->replica))
        return QE_RANGE;
    if (kind == AT_TIME)
        err = store_rev_at(fs->reader, value, rev);
    replica_glance(fs->replica, &g);
    if (kind == AT_HEAD)
        err = store_rev_back(fs->reader, g.rev, value, rev);
    if (kind == AT_REVISION) {
        *rev = value;
        err = store_rev_exists(fs->reader, value);
    }
    return err ? err : *rev < 1 ? QE_NOENT : *rev < g.compacted ? QE_STALE : *rev > g.rev ? QE_RANGE : 0;
}
