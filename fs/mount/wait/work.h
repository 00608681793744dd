/* Long reads, on threads of their own: listings of old revisions, versions of a name, copies of the
 * database. The loop hands a request over and goes on; a worker reads with a reader of its own, and
 * the loop answers.
 *
 * A job pages through long lists with a transaction for each page, so that the WAL is never held
 * back for long, and looks now and then whether work_stopping. */
#ifndef QFS_FS_WORK_H
#define QFS_FS_WORK_H

#include "fs/mount/fs.h"
#include "fs/mount/wait/pending.h"

/* A worker's thread: does the job, touches nothing but `data`. 0 or QE_*, which `settle` of the
 * call gets. */
typedef int (*work_run_cb)(struct fs *fs, struct store_reader *reader, void *data);

/* `data` goes to `run`, then to `settle`, as pending.h tells. The job of a caller that was killed
 * goes on. FUSE loop. */
void work_start(struct fs *fs, work_run_cb run, fuse_req_t req, pending_settle_cb settle, void *data);
/* The same for a job that may take seconds: it waits until few such jobs are at work. */
void work_start_long(struct fs *fs, work_run_cb run, fuse_req_t req, pending_settle_cb settle, void *data);
/* The same for a request of a command, which may wait for the cluster. These have threads of their own. A lane, such as
 * a user, gets only some of them, and fewer for heavy requests. */
void work_start_request(struct fs *fs, work_run_cb run, uint64_t lane, bool is_heavy, const struct pending_call *call);
/* The member is about to stop: end soon, with QE_SHUTDOWN. Any thread. */
bool work_stopping(struct fs *fs);
/* From now on jobs are told so. What they have not begun goes on. */
void work_hurry(struct fs *fs);
/* Ends the threads; what they have not begun is finished with QE_SHUTDOWN. */
void work_close(struct fs *fs);

#endif
