/* Reads the kernel's requests, and passes them to their handlers. FUSE loop only. */
#ifndef QFS_FS_MOUNT_SERVE_H
#define QFS_FS_MOUNT_SERVE_H

#include "fs/mount/fs.h"

struct serving {
    struct fuse_buf request; /* owned; memory for one request */
    int64_t served_ns;       /* when the newest request was served */
    int spin_misses;         /* how often looking again was in vain, lately */
    int64_t spin_after_ns;   /* not before this time */
};

/* Serves the requests that are there, up to a limit. False: the connection has ended. */
bool serve_burst(struct fs *fs, struct serving *s);

#endif
