/* The daemon knows our commands by their name, and fails their reads without a majority. It cannot
 * see the name of a process in another pid namespace. But any signal ends the wait of such a
 * process with EINTR, once `timeout` has passed. So a command sends itself signals while it looks
 * at a path that may lead into the live tree. */
#ifndef QFS_FS_CMD_BASE_NUDGE_H
#define QFS_FS_CMD_BASE_NUDGE_H

#include <signal.h>
#include <sys/stat.h>
#include <time.h>

#include "fs/cmd/base/client.h"

struct nudge {
    bool runs;
    timer_t timer;
    struct sigaction old_action;
    sigset_t old_mask;
};

/* In between, a call that sleeps for a second may fail with EINTR. */
void nudge_begin(struct nudge *n);
void nudge_end(struct nudge *n); /* leaves errno as it is */

/* fstatat(2) from the working directory, for those who can do without the answer. */
int nudge_stat(const char *path, struct stat *st, int flags);
bool nudge_exists(const char *path); /* the same as access(2) with F_OK */
/* realpath(3). It fails with ETIMEDOUT in a tree, and waits for any other file system. */
char *nudge_realpath(struct client *c, const char *absolute);

#endif
