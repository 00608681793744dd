/* Requests that wait a short while for a condition. They need no worker, so a worker may wait for
 * them. FUSE loop only. */
#ifndef QFS_FS_UNTIL_H
#define QFS_FS_UNTIL_H

#include "fs/mount/wait/pending.h"

struct until_call {
    /* Returns when the wait ends if nothing changes, by clock_boottime_ns: 0 if it is over, and
     * INT64_MAX if only `longest_ns` bounds it. It is asked before the loop sleeps, so it has to be
     * cheap. */
    int64_t (*end_ns)(struct fs *fs, const void *data);
    pending_settle_cb settle;
    void *data;
    int64_t longest_ns;
    bool ends_at_signal; /* also at one that the caller handles */
};

/* `settle` runs when the wait ends, or when the member begins to stop. It does not wait if too many
 * requests do. */
void until_wait(fuse_req_t req, const struct until_call *call);

bool until_has_room(const struct fs *fs);
int until_tick(struct fs *fs); /* how many ms the loop may sleep; -1: any time */
void until_close(struct fs *fs);

#endif
