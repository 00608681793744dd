/* Copies of a directory on a local disk. A new copy shares its unchanged files with the one before
 * it, by hard links. No symbolic link is followed. */
#ifndef QFS_FS_CLIENT_CLONE_H
#define QFS_FS_CLIENT_CLONE_H

#include <dirent.h>

#include "fs/cmd/client/compare.h"

/* Fills the empty directory `to` with k->old, if that exists, and makes k->changes in it. 0 or an
 * exit status. */
int clone_with_changes(struct comparison *k, struct side *to);

/* These return 0 or an errno. */

/* Calls `each` for each entry of the directory `name` in `above`, until it returns an error. */
int clone_each(int above, const char *name,
               int (*each)(void *data, int dir, const struct dirent *e), void *data);
/* Removes a name with all that is below it. */
int clone_remove(int dir, const char *name);

#endif
