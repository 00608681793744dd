/* The kinds of helper processes that a mount has, and how each one is started again. */
#ifndef QFS_FS_SUPERVISOR_H
#define QFS_FS_SUPERVISOR_H

#include "fs/mount/host/helper.h"

/* Starts the supervisor of the helpers for a mount point. 0, or QE_IO with a sentence. */
int supervisor_start(struct helpers *h, const char *mountpoint, struct buf *why);
/* Returns unless helper_spawn has started this program. */
void supervisor_run_if_spawned(int argc, char *argv[]);

#endif
