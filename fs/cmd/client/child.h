/* The COMMAND of lock and announce. Signals that are sent to this process are passed on to it. */
#ifndef QFS_FS_CHILD_H
#define QFS_FS_CHILD_H

#include <signal.h>
#include <sys/types.h>

#include "fs/cmd/client/client.h"

struct child {
    pid_t pid;  /* 0: it has ended */
    int status; /* its exit status as a shell tells it, when it has ended */
    sigset_t signals;
};

/* Starts c->run. `guarded`: it dies with this process, and child_end reaches all that it starts.
 * The descriptor `shared` stays open in it; -1: none. Returns 0 or an exit status. If the program
 * cannot be run, the child says so, and ends with status 126 or 127. */
int child_start(struct client *c, struct child *child, bool guarded, int shared);
/* True: it has ended. False: the time is over. */
bool child_wait(struct child *child, int64_t ns);
/* Ends it, and all processes that it has started: with SIGTERM, and after a second with SIGKILL. */
void child_end(struct child *child);

#endif
