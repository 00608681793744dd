/* New files under a virus scanner that blocks open(2) by fanotify.
 *
 * The open that creates a file holds the lock of the directory while it waits for the scanner. The
 * scanner looks the file up by its path. That needs no lock as long as the kernel keeps the name,
 * but the kernel drops it as soon as anybody's LOOKUP has another result. So until that open has
 * returned:
 *   - A LOOKUP of another session waits. It would otherwise wait for the lock.
 *   - Nobody else can reach the file, so whoever opens it has got it from fanotify. From then on,
 *     all sessions find the empty file, because a scanner may have several.
 *
 * One race remains. A lookup while the CREATE is on its way makes the kernel drop the name without
 * any request, since we let it keep no missing names.
 *
 * FUSE loop only. */
#ifndef QFS_FS_SCANNER_H
#define QFS_FS_SCANNER_H

#include "fs/mount/file/handle.h"

void scanner_created(const struct handle *maker); /* CREATE is about to be answered */
void scanner_opened(const struct handle *h);      /* so is an OPEN */
/* The kernel sends a GETATTR for the maker when it has unlocked the directory. */
void scanner_getattr(fuse_req_t req, fuse_ino_t node);

/* False: the LOOKUP is not for such a file. Else it is answered, or given to `again` later. */
typedef void (*scanner_again_cb)(fuse_req_t req, fuse_ino_t parent, const char *name);
bool scanner_lookup(fuse_req_t req, fuse_ino_t parent, const char *name, scanner_again_cb again);

#endif
