/* Tells why a call of a program has failed, since the program gets only an errno. Every reply with
 * an error passes here (fs.h). At the log level debug it is logged, with names but no contents. */
#ifndef QFS_FS_MOUNT_HOST_FAILURE_H
#define QFS_FS_MOUNT_HOST_FAILURE_H

#include "fs/mount/fs.h"

struct failure;

struct failure_hooks { /* called on the FUSE loop, but for the first */
    /* Has the loop call failure_tell soon. 0 or QE_NOMEM. */
    int (*post)(struct fs *fs, struct failure *failure);
    /* Appends the path of a node of the tree. */
    void (*put_path)(struct fs *fs, uint64_t node, struct buf *out);
    /* A change of the tree was refused for its size. */
    void (*on_limit)(struct fs *fs, uid_t uid, const char *path, const char *reason);
};

/* On the thread of the FUSE loop. `hooks` is borrowed until failure_close. 0 or QE_NOMEM. */
int failure_open(struct fs *fs, const struct failure_hooks *hooks);
void failure_close(struct fs *fs);
/* Logs a failure, and frees it. */
void failure_tell(struct fs *fs, struct failure *failure);

/* The loop calls these before and after it hands a request to libfuse. */
void failure_begin_request(struct fs *fs, const struct fuse_buf *request);
void failure_end_request(struct fs *fs);

#endif
