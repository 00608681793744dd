/* Directories that another member has moved, and that the replayer is still to move in the kernel.
 * moves.c tells why lookups wait for that. FUSE loop only. */
#ifndef QFS_FS_MOVES_H
#define QFS_FS_MOVES_H

#include "fs/mount/fs.h"

/* LOOKUP has found `dir` in `parent`. False: it was answered ESTALE, so that the kernel walks
 * again. */
bool moves_pass(fuse_req_t req, fuse_ino_t parent, fuse_ino_t dir);
/* GETATTR of `node`. True: the request waits. `go` is called later, unless the caller has died. */
typedef void (*moves_go_cb)(fuse_req_t req, fuse_ino_t node);
bool moves_wait(fuse_req_t req, fuse_ino_t node, moves_go_cb go);
void moves_look(struct fs *fs);  /* the replayer has moved something: answers who waited for that */
int moves_tick(struct fs *fs);   /* answers who has waited for long; ms until the next call, or -1 */
void moves_close(struct fs *fs); /* before pending_end */

#endif
