/* What publish and rollback leave alone within a directory: names that --exclude matches, and files
 * with a lease. Such a file is somebody's lock or address, and no configuration. .quorum-parts
 * stays too, unless the path names it: a rollback must not bring a revoked line back. publish
 * also leaves out the file of the token that it uses. */
#ifndef QFS_FS_CMD_FILES_SPARE_H
#define QFS_FS_CMD_FILES_SPARE_H

#include "fs/cmd/endpoint/compare.h"

/* Takes them out of k->changes, with the removal of the directories in which they lie. `top` is the
 * path that was compared. `now` is NULL for publish. For a rollback it is the revision that k->old
 * shows, and the new side has leases too. `undone` has the changes that --undo takes back, or is
 * NULL: it spares none of these, and no directory that has come since is removed. `leased` gets the
 * number of files that were left for their lease. 0 or an exit status. */
int spare_changes(struct comparison *k, const char *top, struct side *now,
                  const struct changes *undone, size_t *leased);
/* Before the comparison, it refuses an --exclude with a fault (pattern.h). 0 or an exit status. */
int spare_check_spelling(struct client *c, const char *source);
/* After the comparison, it refuses an --exclude that has missed its names because it begins with
 * the path of the source, as one for tar or rsync does. 0 or an exit status. */
int spare_check_patterns(const struct comparison *k);
/* Names each changed file that has a lease in `before`, as far as that can be read. */
void spare_warn_of_leases(const struct changes *changes, struct side *before);

#endif
