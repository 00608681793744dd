/* What this kernel can do, found out once at the start. Where it lacks something, the member works
 * another way, or `health` says which guarantee is gone. fs/mount/host/README.md has the table. */
#ifndef QFS_FS_FEATURES_H
#define QFS_FS_FEATURES_H

#include "fs/mount/fs.h"

/* Tries the system calls that we need. The tree has to be mounted. FUSE loop, as the others. */
int features_try(struct fs *fs);
/* The kernel has said hello with this minor version of the FUSE protocol. */
void features_hello(struct fs *fs, unsigned minor);

enum lack { LACKS_EVENTS, LACKS_NOSYMFOLLOW, LACKS_SPLICE, LACKS_KEEPER, LACKS_HELPERS, LACKS_N };
/* Says in the log, once, and from now on in `health`, that a guarantee is gone. */
void features_lack(struct fs *fs, enum lack lack);
/* Takes the line out of `health`: the lack concerns no program any more. */
void features_lack_ends(struct fs *fs, enum lack lack);

#endif
