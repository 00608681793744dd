/* A script that reads a file while it is still writing it gets the committed content in two cases:
 * it has opened the reader before its first write, or the writing process has threads and reads the
 * file itself. Programs rely on that, but it surprises others. So it is counted, and logged once
 * for a path. FUSE loop only. */
#ifndef QFS_FS_REREAD_H
#define QFS_FS_REREAD_H

#include "fs/mount/file/handle.h"

/* The thread reads through `h`. */
void reread_note(struct handle *h, pid_t tid);

#endif
