/* A look at a mount hangs while its daemon is stopped. So these functions find the trees of this
 * machine in the table of mounts, by the text of a path alone. */
#ifndef QFS_FS_CMD_BASE_TREES_H
#define QFS_FS_CMD_BASE_TREES_H

#include "fs/cmd/base/client.h"

/* The root of the tree in which an absolute path lies. NULL: there is none. */
const char *trees_mount_of(struct client *c, const char *absolute);
/* The same, and `inside` gets the path from that root. The path may lead through a bind mount of a
 * part of the tree. */
const char *trees_locate(struct client *c, const char *absolute, const char **inside);
/* Where a path leads by the links that lie in no tree; the root is "". A link sets `has_link`. */
const char *trees_follow_outer_links(struct client *c, const char *absolute, bool *has_link);
/* An absolute path in a tree, as it is from the root of that tree. Any other text stays. */
const char *trees_strip_mount(struct client *c, const char *path);
/* Whether two mount points show the same tree. */
bool trees_are_same(struct client *c, const char *a, const char *b);
/* Returns 0, 1, 2 for several, or -1 with errno. `one` gets the root of one of them. */
int trees_count(struct client *c, const char **one);
/* The id of the cluster that a mount shows. 0 or an exit status. */
int trees_cluster_id(struct client *c, const char *mount, const char **out);
/* Whether the mount in which the path lies, which may be a bind mount, refuses changes. */
bool trees_is_read_only(struct client *c, const char *absolute);

#endif
