/* The descriptors of this process. */
#ifndef QFS_BASE_FDS_H
#define QFS_BASE_FDS_H

#include <stddef.h>

/* With the number of a descriptor behind it: a path that leads to what is open, wherever that has
 * been moved. */
#define FDS_PATH "/proc/self/fd/"

/* Closes a range, both ends included, also where close_range(2) is missing or forbidden: before
 * Linux 5.9, and under older seccomp profiles. For a process with one thread. */
void fds_close(unsigned first, unsigned last);

/* Opens an empty file without a name in that directory. 0, QE_DISKFULL or QE_IO: then *fd is -1. */
int fds_unnamed(const char *dir, int *fd);

/* Writes all of it. 0 or an errno, which is also left in errno. */
int fds_write_all(int fd, const void *data, size_t len);

/* Flushes a directory. 0 or an errno, which is also left in errno. */
int fds_sync_dir(const char *dir);

/* The same for the directory that has the name `path`. A user chooses that one, so it is no error
 * if it may not be read, or if its file system cannot flush directories. */
int fds_sync_parent(const char *path);

bool fds_is_full(int error); /* whether that errno means a full disk; a used-up quota is one */

#endif
