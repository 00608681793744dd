/* The caller of a request, for permission checks that the kernel does not make for us. The
 * functions return 0 or QE_NOMEM. FUSE loop. */
#ifndef QFS_FS_PERM_H
#define QFS_FS_PERM_H

#include "fs/mount/fs.h"
#include "fs/service/perm.h"

/* Its ids and groups. That is enough where the kernel checks too. */
int perm_of(fuse_req_t req, struct perm *out);
/* With its capabilities and its user namespace. A process outside the daemon's pid namespace shows
 * only its uid and gid, and the uid 0 is then taken for root. */
int perm_of_caller(fuse_req_t req, struct perm *out);
/* Whether the result of perm_of_caller is all that the kernel goes by. /proc may hide the caller, or be
 * that of another pid namespace. In a user namespace, an overlay acts with its mounter's credentials. */
bool perm_is_complete(fuse_req_t req, const struct perm *who);

#endif
