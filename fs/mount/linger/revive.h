/* Makes the nodes and open files of an earlier daemon again, from its notebook. */
#ifndef QFS_FS_REVIVE_H
#define QFS_FS_REVIVE_H

#include "fs/mount/host/notebook.h"

/* The notebook, whose file is `fd`, becomes fs->notebook. Locks go on only if the session
 * `is_resumed`. 0 or QE_NOMEM. */
int revive_all(struct fs *fs, struct notebook *book, int fd, bool is_resumed);
/* Makes the kernel drop the pages of mapped files, which may have changed meanwhile. FUSE loop. */
void revive_pages(struct fs *fs);

#endif
