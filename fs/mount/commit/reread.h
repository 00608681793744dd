/* A script that reads a file while it is still writing it gets the committed content. Programs
 * rely on that, but it surprises others. So it is counted, and logged once for a path.
 * FUSE loop only. */
#ifndef QFS_FS_REREAD_H
#define QFS_FS_REREAD_H

#include "fs/mount/file/handle.h"

/* The thread reads through `h`. */
void reread_note(struct handle *h, pid_t tid);

#endif
