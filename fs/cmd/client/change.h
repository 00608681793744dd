/* The transaction of a command without a mount: it collects a Change of request.proto. Functions
 * that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_CLIENT_CHANGE_H
#define QFS_FS_CMD_CLIENT_CHANGE_H

#include "fs/cmd/client/txn.h"

int change_begin(struct client_txn *t, const char *path, uint32_t depth);
void change_free(struct client_change *change); /* NULL is fine */

/* Only what is not `same` is sent. The other names become conditions. */
int change_stage(struct client_txn *t, struct comparison *k);
void change_mkdir(struct client_txn *t, const char *path);
void change_touch(struct client_txn *t, const char *path);
void change_put(struct client_txn *t, const char *path, const struct buf *value, int64_t ttl_ms);

/* If the answer is lost, it sends the change again: for a few seconds, or for as long as `patience`
 * (may be NULL) lasts. */
int change_commit(struct client_txn *t, struct patience *patience, int64_t *rev);

#endif
