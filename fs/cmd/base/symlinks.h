/* The symbolic links that lie on a local path. */
#ifndef QFS_FS_CMD_BASE_SYMLINKS_H
#define QFS_FS_CMD_BASE_SYMLINKS_H

#include <sys/stat.h>

#include "fs/cmd/base/client.h"

enum { SYMLINKS_MAX = 40 }; /* on one path, as the kernel has it */

/* Follows an absolute path, and calls `each` for each link that it meets. Returns where the path
 * ends; the root is "". */
const char *symlinks_follow(struct client *c, const char *absolute,
                            void (*each)(struct client *c, const char *link, void *data),
                            void *data);

/* The same with a function in the place of readlink(2). It returns NULL for what is no link. */
typedef const char *(*symlinks_read_cb)(struct client *c, const char *path, void *data);
const char *symlinks_follow_by(struct client *c, const char *absolute, symlinks_read_cb read_link,
                               void *data);
/* The rule of the sysctl fs.protected_symlinks, which readlink(2) and realpath(3) do not know:
 * whether that user must not follow a link in that directory. It binds root too. */
bool symlinks_is_protected(const struct stat *link, const struct stat *dir, uid_t follower);
/* Where an absolute path ends; the root is "". NULL with EACCES: it leads through such a link. */
const char *symlinks_follow_unprotected(struct client *c, const char *absolute);
/* The target of a link. NULL: errno says why there is none. */
const char *symlinks_read(struct client *c, const char *path);

/* As path_resolve, for a directory that is to be written. Each link on the way has to belong to
 * root, to this user, or to the owner of that directory. 0 or an exit status. */
int symlinks_resolve_trusted(struct client *c, const char *absolute, const char **out);

/* Opens the directory above such a resolved path with O_PATH, and makes the missing ones. It
 * follows no link that has been put there since. -1: errno says why not. */
int symlinks_open_parent(struct client *c, const char *resolved);

#endif
