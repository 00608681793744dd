/* What is open in the old mount when a reader moves to another cluster.
 *
 * The next daemon has none of the old copy. So the daemon that leaves appends its open files and
 * listings to the notebook, and the next one serves the old mount from that. */
#ifndef QFS_FS_DRAIN_H
#define QFS_FS_DRAIN_H

#include "fs/mount/host/handover.h"
#include "fs/mount/host/notebook.h"

/* The loop has ended, and the notebook `fd` is not frozen yet. A failure is logged. */
void drain_save(struct fs *fs, int fd);
/* Serves the old mount in a thread, until nobody uses it or its time is over. It takes all that
 * `old` has. A failure is logged, and ends the old mount. */
void drain_serve(const struct handover *old);

#endif
