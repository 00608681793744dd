/* Chooses the endpoint of a command, by its options, its path and the environment. Nothing else
 * makes that choice. Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_OPEN_H
#define QFS_FS_CMD_ENDPOINT_OPEN_H

#include "fs/cmd/endpoint/endpoint.h"

/* For a command about a path, which need not exist. `out` gets it from the root of the tree, as
 * "a/b"; the root is "", which is also what a NULL `path` means. `follow`: if it ends in a symbolic
 * link, the target is meant. Only a mount follows links. */
int endpoint_open(struct client *c, const char *path, bool follow, const char **out);
/* The same without `follow`, but a link that lies outside the tree and leads into it is followed.
 * *path is replaced then by the path behind that link. A relative path that the tree knows from
 * its root keeps that meaning. */
int endpoint_open_through_links(struct client *c, const char **path, const char **out);
/* For a command that takes no token. --mount may name a data directory. */
int endpoint_open_member(struct client *c);
/* The same for one about a path, which `out` gets as from endpoint_open. */
int endpoint_open_member_path(struct client *c, const char *path, bool follow, const char **out);
/* endpoint_open_member without endpoint_check_release, so it does not wait for a mount whose daemon
 * is away. */
int endpoint_find_member(struct client *c);
/* For a command about the whole cluster that takes a token too. */
int endpoint_open_cluster(struct client *c);
/* Opens a data directory, or else takes `path` for a mount point. The member is not asked. */
void endpoint_open_unchecked(struct client *c, const char *path);
/* After that: refuses a mount that was not named, if the environment has another cluster's token.
 */
int endpoint_check_unnamed(struct client *c);

struct subscription;
/* Subscribes to the changes behind the newest revision. If *path is NULL, endpoint_open comes
 * first, and sets it. A failure needs no subscription_close, and sets c->outage if another try may
 * work. */
int endpoint_subscribe(struct client *c, const char *typed, const char **path,
                       struct subscription *s);

/* Whether a word is a mount point or a data directory. A word without a slash is none, since it is
 * more likely a name. */
bool endpoint_is_named_by(struct client *c, const char *word);
/* Whether the command is to use an access token; its file is c->option[CLIENT_TOKEN_FILE] then.
 * QUORUMFS_TOKEN_FILE, or else QUORUMFS_ACCESS_TOKEN, counts unless --mount is given, or `path`
 * (may be NULL) lies on a mount. */
bool endpoint_takes_token(struct client *c, const char *path);

#endif
