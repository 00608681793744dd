/* The file .quorum/log/FROM..TO/PATH/.events: the changes of PATH behind revision FROM, up to
 * revision TO. Unlike a stream it ends, and it says when a change was made, and by whom.
 * watch.c has its names. FUSE loop. */
#ifndef QFS_FS_CONTROL_LOG_H
#define QFS_FS_CONTROL_LOG_H

#include "fs/mount/fs.h"
#include "fs/service/log/log.h"

/* Replies to OPEN, and frees `path`. Errors: ERANGE: this member does not have TO yet; ESTALE: the
 * changes behind FROM have been compacted. */
void log_file_open(fuse_req_t req, const struct fuse_file_info *fi, const char *range, char *path);

#endif
