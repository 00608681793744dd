/* A path at an old revision leads through the symbolic links of that revision, as below .quorum/at.
 * `typed` is the user's word, or NULL. `today` is what endpoint_open has made of it, without
 * following a link at its end. The functions return 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_OLD_PATH_H
#define QFS_FS_CMD_ENDPOINT_OLD_PATH_H

#include "fs/cmd/base/client.h"

struct old_path {
    int64_t rev; /* the caller sets these two */
    bool follows_last;
    const char *path;  /* from the root of the tree */
    const char *links; /* on the way there, quoted for a message; "": none */
};

/* endpoint_open for a command that reads only an old revision. Today a link on the path may loop,
 * or lead out of the tree. Then `typed` becomes an absolute path. */
int old_path_open_endpoint(struct client *c, const char **typed, const char **today);
int old_path_find(struct client *c, const char *typed, const char *today, struct old_path *out);
/* For a command about two revisions. It names the links if the path differs between them. */
int old_path_find_common(struct client *c, const char *typed, const char *today, int64_t rev,
                         int64_t other_rev, const char **out);
/* Likewise fails unless the path led to `today` at that revision. */
int old_path_check(struct client *c, const char *typed, const char *today, int64_t rev);

#endif
