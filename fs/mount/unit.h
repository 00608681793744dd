/* What a daemon does only under the systemd unit, which sets QUORUMFS_UNIT=yes. Unlike a mount
 * option, that also reaches a daemon whose command line comes from a drop-in. */
#ifndef QFS_FS_MOUNT_UNIT_H
#define QFS_FS_MOUNT_UNIT_H

#include "fs/common/settings/opts.h"

/* Mounts the placeholder of `quorumfs protect`, unless the mount point has that or a tree. */
void unit_protect(const struct fs_options *opt);
/* The exit status of a daemon that leaves its mount to the next one. */
int unit_restart_status(void);

#endif
