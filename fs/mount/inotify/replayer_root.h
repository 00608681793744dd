/* How a worker of the replayer reaches the root of the mount.
 *
 * A descriptor of a mount makes umount(2) fail with EBUSY. So a worker makes a private copy of the
 * mount (open_tree(2)), which has the same files and watchers, and works there. The copy keeps the
 * file system alive, so the worker closes it as soon as no mount of it is left in the mount table.
 * If the system allows no copy, the worker goes through the mount point.
 *
 * The copy of a read-only mount is writable. Nobody else can reach it. */
#ifndef QFS_FS_REPLAYER_ROOT_H
#define QFS_FS_REPLAYER_ROOT_H

#include "fs/mount/inotify/replayer.h"

/* These return a new O_PATH descriptor of the root of the mount, or -1 with errno. ENODEV: another
 * file system than that of the order is mounted there. */
int replayer_root_open(const struct replayer_place *place, const struct replayer_order *o);

/* Remounts the file system of `root`, if the system allows that. The kernel then drops the names
 * that nothing uses. `flag` is one of mount(8), or NULL to change nothing. */
void replayer_root_reconfigure(int root, const char *flag);

/* Waits until `sock` is readable. Closes the copy if the mount goes meanwhile. */
void replayer_root_wait(int sock);

#endif
