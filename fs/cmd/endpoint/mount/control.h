/* Leases and locks are directories and open files, which only a mount has. Their users need the
 * local paths of control files. */
#ifndef QFS_FS_CMD_ENDPOINT_MOUNT_CONTROL_H
#define QFS_FS_CMD_ENDPOINT_MOUNT_CONTROL_H

#include "fs/cmd/base/client.h"

const char *mount_control(const struct client *c); /* the path of .quorum */
/* As endpoint_write, for a directory whose path begins with that. */
int mount_write(struct client *c, const char *dir, const char *name, const char *line);

enum { MOUNT_NO_LEASE = -1 }; /* an error beside those of errno: the leases are used up */

/* Creates a lease as mkdtemp(3) creates a directory. Returns 0 or an error. */
int mount_make_lease(struct client *c, char *template);
const char *mount_strerror(int error); /* as client_strerror */

#endif
