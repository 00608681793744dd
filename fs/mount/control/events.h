/* The open files `.events` of watch/ and since/, for watch.c. FUSE loop only. */
#ifndef QFS_FS_CONTROL_EVENTS_H
#define QFS_FS_CONTROL_EVENTS_H

#include "fs/mount/fs.h"

/* Replies, and owns `path`. The stream has the events behind `after`; below 0: from now on. */
void events_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, char *path,
                 int64_t after);
void events_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                 struct fuse_file_info *fi);
void events_poll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi,
                 struct fuse_pollhandle *ph);
void events_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
bool events_is_open(const struct fs *fs, fuse_ino_t node);
void events_close_all(struct fs *fs);

#endif
