/* Physical compaction: deleting the versions that no revision from `compacted` on needs. Local,
 * resumable, in slices. */
#ifndef QFS_STORE_COMPACT_H
#define QFS_STORE_COMPACT_H

#include <stdint.h>

#include "store/state/prune.h"

/* One SQLite transaction, of a bounded number of rows, at least one, ended early when the boot
 * clock reaches `until_ns`. */
int compact_slice(struct store *s, int64_t until_ns);

#endif
