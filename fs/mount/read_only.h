/* The option `ro`.
 *
 * The kernel would refuse the replayer on a read-only file system, and watchers would hear nothing.
 * So the file system is writable for the kernel, and the daemon refuses each change itself. Root's
 * mount is read-only all the same, as a bind mount can be (inotify/replayer_root.h). fusermount3
 * cannot make such a mount, so that of an ordinary user has the flag `rw`. */
#ifndef QFS_FS_READ_ONLY_H
#define QFS_FS_READ_ONLY_H

#include "fs/mount/fs.h"

/* With that option, answers a change with EROFS, and access(2) as a read-only disk does. Returns
 * whether the request has been answered. */
bool read_only_answer(struct fs *fs, const struct fuse_buf *request);

#endif
