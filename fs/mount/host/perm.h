/* Permission checks that the kernel does not make for us: for names in event streams, and for files
 * that a transaction requires. */
#ifndef QFS_FS_PERM_H
#define QFS_FS_PERM_H

#include "fs/mount/fs.h"
#include "fs/service/perm.h"

/* The caller of a request. 0 or QE_NOMEM. FUSE loop. */
int perm_of(fuse_req_t req, struct perm *out);

#endif
