/* What the kernel's pages of a file had before programs changed them.
 *
 * The kernel writes a changed page back as a whole. Meanwhile the file may have changed in the same
 * page, by write(2) or through another node, and the page would undo that. The mirror tells which
 * bytes the mapping has changed. It is kept only while the file is open with O_RDWR, which a shared
 * mapping needs for writing; such an open makes the kernel drop the pages that it had.
 *
 * FUSE loop only. */
#ifndef QFS_FS_MIRROR_H
#define QFS_FS_MIRROR_H

#include "fs/file/handle.h"

/* The kernel has these bytes at `off` now, and zeros from there up to `size`. 0 or QE_NOMEM. */
int mirror_note(struct handle *h, off_t off, size_t size, const void *data, size_t len);
/* Appends to `out` what `h` shows at `off`, with the changes that `page` has against the mirror of
 * `in`. 0 or QE_*. */
int mirror_merge(const struct inode *in, struct handle *h, off_t off, const void *page, size_t size,
                 struct buf *out);
void mirror_free(struct fs *fs, struct inode *in);

#endif
