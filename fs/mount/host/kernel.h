/* Tells the kernel to drop what it keeps of a file, since that has changed without its knowing.
 *
 * The kernel serves some of these calls only after others have had an answer from the FUSE loop.
 * Called on that loop, they would wait for themselves, and the mount would hang. So each function
 * says where it may be called, and asserts it. */
#ifndef QFS_FS_KERNEL_H
#define QFS_FS_KERNEL_H

#include "fs/mount/fs.h"

/* Drops the attributes of a node. Any thread: the kernel waits for nobody. */
void kernel_drop_attributes(struct fs *fs, fuse_ino_t node);
bool kernel_knows(struct fs *fs, fuse_ino_t node); /* the same, and tells whether the kernel has the node */
/* Drops its attributes and the pages of its mappings. Not on the FUSE loop, nor where the loop
 * waits for this thread: the kernel waits for pages that are being read or written. The
 * threads that apply commands use drops_file instead. False: it is after kernel_let_go. */
bool kernel_drop_file(struct fs *fs, fuse_ino_t node);
/* Drops a name. Not on the FUSE loop, either: the kernel locks the directory, and whoever has
 * locked it may be waiting for an answer. */
void kernel_drop_name(struct fs *fs, fuse_ino_t dir, const char *name, size_t len);

/* The kernel takes a file for at least so long. Mappings, sendfile(2) and splice(2) end at the size
 * that it knows, and do not ask. `byte` goes into the kernel's page as the last one of the file. Any
 * will do before an OPEN is answered, because the kernel then drops all pages. The kernel locks that
 * page, and a READ that waits for the loop may have locked it. So the FUSE loop may call this only if
 * no program has the file open for reading. */
void kernel_raise_size(struct fs *fs, fuse_ino_t node, int64_t size, uint8_t byte);

/* The loop wants to read no more requests, although the mount stays. From now on the three functions
 * above do nothing, or they would wait for ever. False: one is at work, so the loop has to go on. */
bool kernel_let_go(struct fs *fs);

/* Whether a READ is for the kernel's pages, as by mmap(2), sendfile(2) and splice(2). One for
 * read(2) names the owner of the descriptor table. */
static inline bool kernel_reads_page(const struct fuse_file_info *fi) { return fi->lock_owner == 0; }

void kernel_loop_begins(void); /* this thread is the FUSE loop from now on */
bool kernel_is_loop(void);     /* whether the calling thread is */

#endif
