/* Some kernels serve splice(2) from their pages, and end it at the size that they know. Pages and
 * size may be of different versions. So a splice from the file's position gets EINVAL, as on a file
 * system that lacks it, and programs like cat go on with read(2).
 *
 * sendfile(2) and a splice with an offset are served: servers use them, and have no other way.
 * FUSE loop only. */
#ifndef QFS_FS_SPLICE_H
#define QFS_FS_SPLICE_H

#include "fs/mount/fs.h"

/* As file_read, unless it is a READ of pages that is caused by such a splice. */
void splice_read_pages(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                       struct fuse_file_info *fi);

/* The same for a view whose open files are no handles. */
typedef void (*splice_serve_cb)(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                                struct fuse_file_info *fi);
void splice_read_view(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                      struct fuse_file_info *fi, splice_serve_cb serve);

#endif
