/* How a worker of the replayer opens a name. It never follows a symbolic link, and never enters
 * what others have mounted inside the tree. */
#ifndef QFS_FS_REPLAYER_OPEN_H
#define QFS_FS_REPLAYER_OPEN_H

#include <sys/types.h>

/* As openat(2). `path` is relative, and has no "..". O_CREAT needs O_EXCL. EXDEV: another mount is
 * in the way. */
int replayer_open(int dir, const char *path, int flags, mode_t mode);

#endif
