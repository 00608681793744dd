/* The size that is told of a file.
 *
 * The kernel has one size for a file, and takes it from every answer. lseek(2) to the end goes by
 * it, and the kernel drops all pages behind it. So every answer gets its size here.
 * FUSE loop only. */
#ifndef QFS_FS_SIZE_H
#define QFS_FS_SIZE_H

#include "fs/file/inode.h"

enum size_for {
    SIZE_FOR_PROGRAM,  /* stat(2) shows it */
    SIZE_FOR_KERNEL,   /* only the kernel sees it: LOOKUP, CREATE, SETATTR, lseek(2) */
    SIZE_FOR_REPLAYER, /* the same, but no program has caused the request */
};

/* The size to put into an answer. `size` is what the caller would be told on its own account. */
int64_t size_to_tell(const struct inode *in, int64_t size, enum size_for whom);

#endif
