/* Whose followers decide `--wait`. Any user can report anything, and may be unable to read what the
 * publisher can. So an ordinary user's follower neither passes nor fails a change by default. */
#ifndef QFS_FS_CMD_FILES_TRUST_H
#define QFS_FS_CMD_FILES_TRUST_H

#include <sys/types.h>

#include "fs/cmd/base/client.h"

struct trust {
    uid_t caller;               /* without a mount, its uid means nothing to the cluster */
    uid_t old_owner, new_owner; /* of DEST; 0 if it has none */
    uid_t *named;               /* by --trust */
    size_t n_named;
};

/* Reads the options --trust. 0 or an exit status. */
int trust_take_options(struct client *c, struct trust *t);
/* True for the users in `t`, for the caller, for root and for system accounts. */
bool trust_includes(const struct trust *t, int64_t uid);

#endif
