/* lookup: what the kernel is told of a name, behind the gate. FUSE loop only. */
#ifndef QFS_FS_LOOKUP_H
#define QFS_FS_LOOKUP_H

#include "fs/mount/fs.h"

/* Answers a LOOKUP from the store. Without `may_keep` the kernel keeps nothing of what is found. */
void lookup_answer(fuse_req_t req, fuse_ino_t parent, const char *name, bool may_keep);
/* Has to be called for each GETATTR of a directory. */
void lookup_walks_again(fuse_req_t req, fuse_ino_t node);
/* Answers a LOOKUP whose barrier has failed with `err`. False: it is not answered, because the
 * request can wait and its caller does not sleep yet. */
bool lookup_refuse(fuse_req_t req, fuse_ino_t parent, const char *name, int err, bool can_wait);

#endif
