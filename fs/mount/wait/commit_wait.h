/* The states of a commit that waits, behind an earlier commit of its file (commit/waiter.h) or for
 * the cluster (pending.h).
 *
 *   PLAIN        Its caller waits, so whatever others write meanwhile is concurrent with it, and
 *     |          may be overwritten.
 *     |   its caller is released (commit_wait_release);
 *     |   or it has no caller, and has waited for a second;
 *     |   or this machine had locks when the wait began, and may have lost them
 *     v
 *   CONDITIONAL  What others write may be newer. A commit that overwrites is now sent with the
 *                condition that its file is unchanged, and the store decides (commit/conflict.h).
 *
 * Both states end with the store's result, or after `timeout`. A close waits for `close-timeout`
 * instead, unless the daemon stops or its own job may have lost a lock (locks/job_search.h).
 * The commit of appends waits longer still: commit/appends.h. */
#ifndef QFS_FS_COMMIT_WAIT_H
#define QFS_FS_COMMIT_WAIT_H

#include "fs/mount/fs.h"

struct commit_wait {
    struct fs *fs;
    int64_t since_ns;
    bool has_caller, had_locks;
    bool is_overdue; /* commit_wait_release has seen that `timeout` has passed */
    atomic_bool is_conditional;

    /* These must not change while a command is submitted. */
    struct store_condition unchanged; /* its `ino` is 0 if the commit overwrites nothing */
    int64_t time_ns;                  /* of the command */
};

/* How far the time of a command may lie back when it enters the log. */
#define COMMIT_TIME_AGE_MAX_NS INT64_C(2000000000)

/* Decides whether the thread `tid` has to be released without a result, because it is to end.
 * Returns the errno with which its request must be answered now, or 0. FUSE loop. */
int commit_wait_release(struct commit_wait *w, pid_t tid, bool has_signal);
/* Once this is true, it stays true. Any thread. */
bool commit_wait_is_conditional(struct commit_wait *w);
/* What the command needs if it is sent now. Any thread. */
struct replica_amendment commit_wait_amendment(struct commit_wait *w);

#endif
