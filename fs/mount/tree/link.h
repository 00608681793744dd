/* link(2) on a mount with the setting hard-links = copy. The store gives a file one name, so the
 * new name gets a copy: content, mode, owner, time and xattrs. One command makes it, and only if
 * the name is free. FUSE loop only. */
#ifndef QFS_FS_LINK_H
#define QFS_FS_LINK_H

#include "fs/mount/fs.h"

/* Replies: the entry of the copy. Errors: EEXIST; EPERM: a process of this member has the file open
 * for writing; those of making a file. */
void link_copy(fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const char *name);

#endif
