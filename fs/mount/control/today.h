/* How the views of history ask for today's permissions. store/state/today.c has the rule. */
#ifndef QFS_FS_CONTROL_TODAY_H
#define QFS_FS_CONTROL_TODAY_H

#include "fs/mount/host/perm.h"
#include "store/keys.h"

/* store_today_allows for the caller of a request. It allows everything on a mount whose kernel
 * checks no permissions, as the tree does. FUSE loop. */
int today_allows_caller(fuse_req_t req, uint64_t ino, unsigned want);

#endif
