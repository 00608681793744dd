/* What the reload has built in the copy, such as the table of `postmap`, or the owner of a key.
 *
 * Whatever differs from the tree when a reload has succeeded counts as built. A hash of each such
 * difference is saved in a file, so that the next `follow --once` can tell them from local edits.
 * If that file is lost, they count as local edits, and one more switch builds them again. */
#ifndef QFS_FS_CMD_FOLLOW_BUILT_H
#define QFS_FS_CMD_FOLLOW_BUILT_H

#include "fs/cmd/follow/mirror.h"

/* To be called between a successful reload and mirror_confirm. `k` has led to that switch. */
void built_record(struct mirror *m, const struct comparison *k);
bool built_exists(const struct mirror *m);
/* `k` has compared all of the good copy with the tree. If only built things differ, no change is
 * left. Otherwise the changes are those of a switch that keeps built files, modes and owners. */
void built_filter(const struct mirror *m, struct comparison *k);

#endif
