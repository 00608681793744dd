/* `token list`. A join token has no name, so the beginning of its id gives it one. */
#ifndef QFS_FS_CMD_ADMIN_TOKEN_LIST_H
#define QFS_FS_CMD_ADMIN_TOKEN_LIST_H

#include "fs/cmd/base/client.h"

/* Shows the tokens that have a right at `path`. For the root, which is "", it shows all. */
int token_list(struct client *c, const char *path); /* 0 or an exit status */
/* The id of the join token with that name; NULL: there is none. */
const char *token_list_join_id(struct client *c, const char *name);

#endif
