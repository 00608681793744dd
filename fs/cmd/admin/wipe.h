/* What `wipe` and `compact --wipe` share. */
#ifndef QFS_FS_CMD_ADMIN_WIPE_H
#define QFS_FS_CMD_ADMIN_WIPE_H

#include "fs/cmd/base/client.h"

void wipe_say_how_to_wait(struct client *c);

#endif
