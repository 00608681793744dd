/* `token list`. A join token has no name, so the beginning of its id gives it one. */
#ifndef QFS_FS_CMD_ADMIN_TOKEN_LIST_H
#define QFS_FS_CMD_ADMIN_TOKEN_LIST_H

#include "fs/cmd/base/client.h"

int token_list(struct client *c); /* 0 or an exit status */
/* The id of the join token with that name; NULL: there is none. */
const char *token_list_join_id(struct client *c, const char *name);

#endif
