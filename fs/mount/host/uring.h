/* Ends a read by io_uring that has come to the end of its file.
 *
 * After a short read, io_uring polls the file and asks for the rest. For a file with direct I/O,
 * some kernels, such as 7.2, do not advance the offset for that, so the program would get the same
 * bytes some hundred times. A READ that has this shape finds the end of the file instead.
 *
 * FUSE_CAP_ASYNC_DIO would avoid the repetition. But then the callers of READ and WRITE would no
 * longer wait for us, so they could not be looked at (proc.h) or interrupted. FUSE loop only. */
#ifndef QFS_FS_URING_H
#define QFS_FS_URING_H

#include "fs/mount/fs.h"

/* A READ of `size` bytes at `off` gets `len` of them. */
void uring_note_read(struct fs *fs, const struct fuse_file_info *fi, size_t size, off_t off,
                     size_t len);
void uring_note_poll(struct fs *fs, const struct fuse_file_info *fi);
/* Whether a READ asks for the rest of a short one, at the offset of that one. */
bool uring_repeats(struct fs *fs, const struct fuse_file_info *fi, size_t size, off_t off);

void uring_forget(struct fs *fs, const struct fuse_file_info *fi); /* the open file ends */
void uring_close(struct fs *fs);

#endif
