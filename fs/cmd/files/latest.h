/* `quorumfs watch --latest`. */
#ifndef QFS_FS_CMD_FILES_LATEST_H
#define QFS_FS_CMD_FILES_LATEST_H

#include "fs/cmd/base/client.h"

/* It returns only with the exit status of a failure. */
int latest_watch(struct client *c);

#endif
