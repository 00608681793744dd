/* A look that comes too early waits briefly, so that a program that looks only once after an event
 * finds what the event has told of.
 *
 * - A stat, and an open for reading, wait for a commit of the file that is on its way.
 * - A lookup, and the open of a directory, wait for a new file of another session: while its commit
 *   is on its way, and during its first 100 ms unless the caller holds a lock.
 *
 * The bounds count from the state of the file, and not from the request. So a program that polls
 * cannot prolong them, although its lookup may hold the lock of the directory.
 *
 * Any wait may be skipped or cut short, because file/early.h notes the look then. FUSE loop only.
 */
#ifndef QFS_FS_EARLY_WAIT_H
#define QFS_FS_EARLY_WAIT_H

#include "fs/mount/fs.h"

/* Each of these gives the request to the gate, at once or after a wait. */
void early_wait_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void early_wait_getattr(fuse_req_t req, fuse_ino_t node);
void early_wait_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void early_wait_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);

#endif
