/* The COMMAND of `quorumfs watch`. */
#ifndef QFS_FS_CMD_FILES_HANDLER_H
#define QFS_FS_CMD_FILES_HANDLER_H

#include <signal.h>

#include "fs/cmd/endpoint/events.h"

struct handler {
    struct client *c;
    int64_t rev;
    const struct event *e; /* NULL: it runs for the latest state */
    int64_t timeout_ns;    /* 0: none */

    sigset_t mask;       /* of signals, as the command is to have it */
    const char *failure; /* as in "has failed with status 1"; NULL: it has succeeded */
    bool saw_outage;     /* while it ran for the latest state */
};

/* Runs it once. 0, or the exit status with which the watch has to end. */
int handler_run(struct handler *h);

#endif
