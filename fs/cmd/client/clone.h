/* Copies of a directory on a local disk. A new copy shares its unchanged files with the one before
 * it, by hard links. No symbolic link is followed. */
#ifndef QFS_FS_CLIENT_CLONE_H
#define QFS_FS_CLIENT_CLONE_H

#include <dirent.h>

#include "fs/cmd/client/compare.h"

/* Makes k->changes in `to`, which is equal to k->old. 0 or an exit status. */
int clone_change(struct comparison *k, struct side *to);
/* Whether at least `n` names are below the directory `name`. */
bool clone_has_names(int dir, const char *name, size_t n);

/* These return 0 or an errno. */

/* Fills the empty directory `to_name` with all that is in `from_name`. */
int clone_link(int from, const char *from_name, int to, const char *to_name);
/* Calls `each` for each entry of the directory `name` in `above`, until it returns an error. */
int clone_each(int above, const char *name,
               int (*each)(void *data, int dir, const struct dirent *e), void *data);
/* Removes a name with all that is below it. */
int clone_remove(int dir, const char *name);

#endif
