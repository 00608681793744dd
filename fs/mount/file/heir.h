/* A file that is bound elsewhere (mount --bind) gets what is published.
 *
 * A transaction may remove a file and make a new one of the same name, as tree.tar does with
 * programs and binary data. Processes that have the old file open keep its bytes. A bind mount
 * would keep them for ever, since the kernel never looks its name up again. So the node of the old
 * file becomes an alias (inode.h) of the new file, its "heir", as soon as no process has it open.
 * That cannot be earlier: the kernel has one size and one set of pages for a node. */
#ifndef QFS_FS_HEIR_H
#define QFS_FS_HEIR_H

#include "fs/mount/fs.h"

/* Replica's hook `changed`, on the store thread. */
void heir_changed(struct fs *fs, const struct store_change *changes, size_t n);

#endif
