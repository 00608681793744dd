/* Reads .quorum/holders, and prints what it says: `quorumfs status --locks`. */
#ifndef QFS_FS_CMD_ADMIN_HOLDERS_H
#define QFS_FS_CMD_ADMIN_HOLDERS_H

#include <stddef.h>

#include "fs/cmd/base/client.h"

struct json_object;

struct listed_holder { /* a process that holds a lock or waits for it; strings are the client's */
    const char *path, *kind, *state, *mode, *bytes, *member, *host, *uid, *pid, *command, *token,
        *since;
};

struct listed_holders {
    struct listed_holder *list; /* the client's; by lock: holders, then waiters in their order */
    size_t n;
};

const char *holders_list(struct client *c, struct listed_holders *out); /* NULL, or why it failed */
void holders_print(struct client *c, const struct listed_holders *all);
struct json_object *holders_json(const struct listed_holders *all);

#endif
