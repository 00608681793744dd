/* Waiting for inode numbers. Each new file needs one, and the cluster gives them out in blocks.
 * When this member has used up its block, requests that make a file wait for the next one, up to
 * the setting `timeout`.
 *
 * They wait as requests that libfuse knows, with copies of their arguments, so that a caller that
 * is being killed can be answered. (late.h keeps the bytes of requests, which is simpler, for waits
 * that are short.) FUSE loop only. */
#ifndef QFS_FS_NUMBERS_H
#define QFS_FS_NUMBERS_H

#include "fs/mount/wait/pending.h"

/* Calls `settle` when there is a number, or with the error. */
void numbers_await(struct fs *fs, fuse_req_t req, pending_settle_cb settle, void *data);

struct making { /* a request that makes a name, as the kernel sent it */
    void (*handle)(fuse_req_t req, const struct making *m); /* handles the request again, from the beginning */
    fuse_ino_t parent;
    const char *name;
    const char *target;       /* of a symbolic link; else NULL */
    fuse_ino_t source;        /* of a LINK */
    int kind;                 /* enum store_op_kind */
    mode_t mode;
    struct fuse_file_info fi; /* of a CREATE */
};
/* Whether the request has to wait. Then it is handled again when there is a number, or answered
 * with an error. */
bool numbers_wait(fuse_req_t req, const struct making *m);

#endif
