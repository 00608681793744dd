/* Answers the GETATTR of an lseek(2) to the end, after it has passed the gate. */
#ifndef QFS_FS_SEEK_H
#define QFS_FS_SEEK_H

#include "fs/mount/fs.h"

void seek_answer(fuse_req_t req, fuse_ino_t node, const struct fuse_file_info *fi);

#endif
