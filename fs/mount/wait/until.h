/* Requests that wait a short while for a condition. They need no worker, so a worker may wait for
 * them. FUSE loop only. */
#ifndef QFS_FS_UNTIL_H
#define QFS_FS_UNTIL_H

#include "fs/mount/wait/pending.h"

enum { UNTIL_MS = 1000 };

/* It is asked before the loop sleeps, so it has to be cheap. */
typedef bool (*until_cb)(struct fs *fs, const void *data);

/* `settle` runs when the condition holds, after UNTIL_MS, or when the member begins to stop. It
 * does not wait if too many requests do. */
void until_wait(fuse_req_t req, until_cb holds, pending_settle_cb settle, void *data);

int until_tick(struct fs *fs); /* how many ms the loop may sleep; -1: any time */
void until_close(struct fs *fs);

#endif
