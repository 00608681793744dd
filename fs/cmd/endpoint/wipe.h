/* Asks a member to wipe the old contents of a path. */
#ifndef QFS_FS_CMD_ENDPOINT_WIPE_H
#define QFS_FS_CMD_ENDPOINT_WIPE_H

#include "fs/cmd/base/client.h"
#include "store/store.h"

struct wipe_findings {               /* its memory is the client's */
    struct store_wipe_finding *list; /* sorted by effect and path, and each such pair only once */
    size_t n;
    int64_t rev; /* of the wipe; of a dry run, the newest one */
};

/* 0 or an exit status. */
int wipe_request(struct client *c, const char *path, bool is_dry_run, struct wipe_findings *out);

#endif
