/* The table that libfuse calls. ops.c sends each request to the module that answers it. */
#ifndef QFS_FS_OPS_H
#define QFS_FS_OPS_H

#include "fs/mount/fs.h"

extern const struct fuse_lowlevel_ops fs_ops;

#endif
