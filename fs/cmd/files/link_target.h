/* `log`, `diff` and `rollback` take a symbolic link in the tree for itself, as git does. An editor
 * writes to its target. So the user may look for a change where there is none. */
#ifndef QFS_FS_CMD_FILES_LINK_TARGET_H
#define QFS_FS_CMD_FILES_LINK_TARGET_H

#include "fs/cmd/base/client.h"

/* Names the target on stderr, if `path` is a link at the revision `last`, and its target has
 * changed later than the link and than the revision `after`. `last` may be 0 for the newest one.
 * `typed` is the user's word for the path. What cannot be read gives neither a warning nor an
 * error. */
void link_target_warn(struct client *c, const char *typed, const char *path, int64_t after,
                      int64_t last);

#endif
