/* The system call of a request's caller. /proc tells it only while the caller sleeps. A kernel that
 * preempts may run us first, so the request waits until its caller sleeps. FUSE loop only. */
#ifndef QFS_FS_CALLER_H
#define QFS_FS_CALLER_H

#include "fs/mount/fs.h"
#include "fs/mount/host/proc.h"

/* What the handler of a request needs to go on. */
struct caller_request {
    fuse_ino_t node;
    void *file;                                                 /* the open file of a READ */
    size_t size;                                                /* of a READ */
    uint64_t unique;                                            /* of a READ */
    double keep_s;                                              /* of a GETATTR */
    void (*then)(fuse_req_t req, fuse_ino_t node, bool wanted); /* for control/copy.c */
};
/* Has to reply. The kind is PROC_CALL_UNKNOWN for a caller that did not sleep within a second. */
typedef void (*caller_cb)(fuse_req_t req, const struct caller_request *what, struct proc_seen seen);

/* Calls `cb` at once, or when the caller sleeps. If the caller is killed or the member stops
 * meanwhile, the request gets an error instead. Not for FLUSH. */
void caller_see(fuse_req_t req, const struct caller_request *what, caller_cb cb);
bool caller_is_awake(pid_t tid); /* so a look would not tell its call yet */

#endif
