/* The size that is told of a file.
 *
 * The kernel has one size for a file, and takes it from every answer. lseek(2) to the end goes by
 * it, and the kernel drops all pages behind it. So every answer gets its size here.
 *
 * A file with aliases (inode.h) is several files to the kernel. Each of them has a size of its own,
 * and the kernel sees only the changes that are made through that node.
 * FUSE loop only. */
#ifndef QFS_FS_SIZE_H
#define QFS_FS_SIZE_H

#include "fs/mount/file/inode.h"

enum size_for {
    SIZE_FOR_PROGRAM,  /* stat(2) shows it */
    SIZE_FOR_KERNEL,   /* the kernel keeps it: LOOKUP, CREATE, stat(2) */
    SIZE_FOR_SEEK,     /* the same, while no other lseek(2) can run on the node: lseek, SETATTR */
    SIZE_FOR_REPLAYER, /* as for the kernel, but no program has caused the request */
};

/* The size to put into an answer. `size` is what the caller would be told on its own account. */
int64_t size_to_tell(struct fs *fs, struct inode *in, int64_t size, enum size_for whom);
/* The size that the mappings of a file need, at least `size`. A smaller one would make the kernel
 * drop pages, and end the programs that use them by SIGBUS. */
int64_t size_of_pages(const struct inode *in, int64_t size);
/* Whether the kernel has the size of the lock's holder for certain. */
bool size_is_taken(struct inode *in, int64_t committed);
/* The kernel has taken an answer. `doubts` is what inode.kernel_size had before it was asked. */
void size_taken(struct inode *in, uint64_t doubts);
/* Has to be called when a request changes the size of a file, before that request is answered. If
 * the file is locked, the kernel takes no earlier answer from then on, for any of its nodes. */
void size_changed(struct fs *fs, struct inode *in);
/* A write through this node has ended at `end`. The kernel takes the file for at least so long. */
void size_written(struct inode *in, int64_t end);
/* Whether the kernel keeps the committed size after an uncommitted truncation to 0. At 0 it would
 * end a reader's splice(2) by itself. But a lock's holder needs the new size. So do a writer's
 * mapping, and an open file with O_APPEND, whose offset the kernel counts from there. */
bool size_hides_truncation(const struct inode *in);
/* Whether the offset of a write may come from that size, by RWF_APPEND. Only the call tells. */
bool size_may_misplace(const struct handle *h, int flags, int64_t off);

#endif
