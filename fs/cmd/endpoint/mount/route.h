/* The kernel follows links as they are now. A subscription has to know where a path led at the
 * revision of each event, so these functions read the links in .quorum/at. */
#ifndef QFS_FS_CMD_ENDPOINT_MOUNT_ROUTE_H
#define QFS_FS_CMD_ENDPOINT_MOUNT_ROUTE_H

#include "fs/cmd/endpoint/subscription.h"

const char *route_local_path(struct client *c, const char *typed, bool follow);
int route_find(struct client *c, const char *local, int64_t rev, struct route *out);

#endif
