/* Process 1 of a container adopts all orphans, and the kernel gives it no signal for which it has
 * no handler. No command is written for that, so none runs as process 1. */
#ifndef QFS_FS_CMD_BASE_INIT_H
#define QFS_FS_CMD_BASE_INIT_H

#include "fs/cmd/base/client.h"

/* In process 1 this returns only in a child. The parent passes signals on, reaps orphans, and exits
 * with the child's status, as a shell tells it. Call it before any thread. 0 or an exit status. */
int init_stand_by(struct client *c);

#endif
