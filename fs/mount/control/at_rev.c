#include "fs/mount/control/at_rev.h"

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
