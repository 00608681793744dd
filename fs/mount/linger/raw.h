/* Requests and answers as they are on /dev/fuse, for what libfuse must not see. The daemon and the
 * keeper both use these functions. */
#ifndef QFS_FS_RAW_H
#define QFS_FS_RAW_H

#include <errno.h>
#include <linux/fuse.h>

#include "fs/mount/host/notebook.h"

size_t raw_request_size(void); /* a read of the device needs so much room */
void raw_reply(int device, uint64_t unique, void *data, size_t len);
/* `error` is an errno, or 0. False: the request does not wait for an answer on that device. */
bool raw_fail(int device, uint64_t unique, int error);
void raw_poll_lost(int device, uint64_t unique);              /* answers a POLL with POLLERR */
void raw_wake_polls(int device, const struct notebook *book); /* each poll(2) asks again */
void raw_resend(
    int device); /* the kernel queues all unanswered requests again, before all others */

/* Whether a process waits for the answer, and the daemon has nothing to free for the request. */
bool raw_may_refuse(const struct fuse_in_header *h);
/* The errno for a LOOKUP that cannot be served. After most errors the kernel would take the name
 * for gone, and unmount what is on it. Only some kernels also keep it after EINTR. */
enum { RAW_LOOKUP_ERRNO = ENOMEM };
void raw_refuse(int device, const struct fuse_in_header *h, int error);

/* The replayers of earlier daemons. Their calls repeat old changes, and must not take effect. */
struct old_workers {
    size_t n;
    pid_t pids[NOTEBOOK_WORKERS];
};
void old_workers_load(struct old_workers *w, const struct notebook *book);
/* Forgets those that have ended, since their pids will be used again. */
void old_workers_sift(struct old_workers *w, struct notebook *book);
bool old_workers_have(const struct old_workers *w, const struct fuse_in_header *h);

#endif
