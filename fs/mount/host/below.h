/* The directory below the mount. While a member is down or starting, programs get that directory
 * in the place of the tree: their puts and locks would succeed, and mean nothing. An immutable
 * directory (chattr +i) refuses new names, also to root, and stays so over a reboot. */
#ifndef QFS_FS_BELOW_H
#define QFS_FS_BELOW_H

#include "fs/common/settings/opts.h"

/* For a mount point on which no quorumfs is mounted. Makes it immutable if the options ask for
 * that, or if mount(8) mounts it by a line of /etc/fstab. Warns if that fails, and of what lies
 * there. */
void below_guard(const struct fs_options *o);
/* Something is mounted there, or it has files. */
bool below_is_in_use(const char *mountpoint);

/* An immutable directory still reads as an empty tree. A *cover* hides it: that is a FUSE mount
 * which never had a daemon, so each call fails with ENOTCONN. The tree is mounted on top of it.
 * These functions take an absolute path without symbolic links. */
bool below_has_cover(const char *mountpoint);
int below_cover(const char *mountpoint, struct buf *why);

#endif
