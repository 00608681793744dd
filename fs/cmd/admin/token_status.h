/* `quorumfs status` with an access token. */
#ifndef QFS_FS_CMD_ADMIN_TOKEN_STATUS_H
#define QFS_FS_CMD_ADMIN_TOKEN_STATUS_H

#include "fs/cmd/base/client.h"

/* Whether the command is to use a token. An option that needs a mount overrules the environment. */
bool token_status_is_meant(struct client *c);
int token_status(struct client *c); /* returns the exit status */

#endif
