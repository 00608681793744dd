/* `quorumfs check`: looks for damage in a data directory or a backup. */
#ifndef QFS_FS_CHECK_H
#define QFS_FS_CHECK_H

#include "fs/cmd/base/client.h"

int check_run(struct client *c); /* returns the exit status */

#endif
