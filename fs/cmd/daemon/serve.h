/* A member that serves etcd's API and has no mount. It needs neither /dev/fuse nor root. */
#ifndef QFS_FS_SERVE_H
#define QFS_FS_SERVE_H

#include "fs/common/settings/opts.h"

/* Starts the member and its API server, calls `ready`, and serves until SIGTERM, SIGINT or SIGHUP.
 * Returns the exit status. `why` gets a sentence if it fails before `ready`. */
int serve_run(struct fs_options *opt, void (*ready)(void *data), void *data, struct buf *why);

#endif
