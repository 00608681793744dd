/* gate: a read shows every commit that had returned before it, on any member. On a reader it
 * may lack those of the last `reads-behind`.
 *
 * ops.c calls these functions for requests of the live tree. Each replies exactly once: at once if
 * this member's store is known to be new enough, else after a read barrier. FUSE loop only. */
#ifndef QFS_FS_GATE_H
#define QFS_FS_GATE_H

#include "fs/mount/fs.h"

void gate_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void gate_getattr(fuse_req_t req, fuse_ino_t node);
void gate_getattr_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void gate_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi);
void gate_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void gate_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                 struct fuse_file_info *fi);
void gate_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void gate_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                  struct fuse_file_info *fi);
void gate_readlink(fuse_req_t req, fuse_ino_t node);
void gate_getxattr(fuse_req_t req, fuse_ino_t node, const char *name, size_t size);
void gate_listxattr(fuse_req_t req, fuse_ino_t node, size_t size);

/* OPEN of a control file that shows the newest state of the cluster, also with `reads = local`.
 * `open` replies. */
typedef void (*gate_open_cb)(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void gate_control_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi,
                       gate_open_cb open);

#endif
