/* Which revision a name of at/ or tar/ means. FUSE loop. */
#ifndef QFS_FS_CONTROL_AT_REV_H
#define QFS_FS_CONTROL_AT_REV_H

#include "fs/service/log/at_name.h"
#include "fs/mount/wait/pending.h"

/* Calls `settle` when this member knows what the name means: at once if it has the revision, else
 * when it has all that was committed before. */
void at_rev_wait(fuse_req_t req, enum at_kind kind, int64_t value, pending_settle_cb settle, void *data);
#endif
