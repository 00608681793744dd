/* What the kernel's pages of a file had before programs changed them.
 *
 * The kernel writes a changed page back as a whole. Meanwhile the file may have changed in the same
 * page, by write(2), through another node or on another member, and the page would undo that. The
 * mirror tells which bytes the mapping has changed. It is kept only while the file is open with
 * O_RDWR, which a shared mapping needs for writing; such an open makes the kernel drop the pages
 * that it had.
 *
 * A page can have bytes behind the size that the kernel knows, if another member has just appended
 * them. The kernel zeroes these when it writes the page back, or takes that size from an answer.
 * Such zeros are no change by a program, which may use these bytes only after it has taken a lock.
 * The kernel has to read the page again before that lock is granted (commit/granted.h). For an
 * append on this member, it has to do so before the write is answered (commit/extend.h).
 *
 * FUSE loop only. */
#ifndef QFS_FS_MIRROR_H
#define QFS_FS_MIRROR_H

#include "fs/mount/file/handle.h"

/* Whether any open file of the node could change its pages. */
bool mirror_is_kept(const struct inode *in);
/* The kernel has read these bytes at `off`, and zeros from there up to `size`. 0 or QE_NOMEM. */
int mirror_note_read(struct handle *h, off_t off, size_t size, const void *data, size_t len);
/* The kernel has written these bytes back. 0 or QE_NOMEM. */
int mirror_note_written(struct handle *h, off_t off, const void *data, size_t size);
/* Whether the kernel may have a page in which it has zeroed bytes of the file, or will do so. */
bool mirror_expects_zeros(const struct inode *in);
/* Between these two calls, pages change none of the bytes of a write that is not answered yet.
 * Several writes at once are the adjacent parts of one call. */
void mirror_begin_write(struct inode *in, off_t off, size_t size);
void mirror_end_write(struct inode *in);
/* Writes through `h` what the pages at `off` have changed against the mirror of `in`. 0 or QE_*. */
int mirror_write_changes(const struct inode *in, struct handle *h, off_t off, const void *pages,
                         size_t size);
void mirror_free(struct fs *fs, struct inode *in);

#endif
