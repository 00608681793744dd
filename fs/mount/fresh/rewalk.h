/* A LOOKUP that holds a lock of the kernel must not wait for a majority, or other calls would sleep
 * behind it where no signal ends them. So its caller is told ESTALE. The kernel then walks the path
 * again, and begins by checking the rights of a directory. That GETATTR holds no lock, and waits
 * instead. README.md has the details. FUSE loop only. */
#ifndef QFS_FS_REWALK_H
#define QFS_FS_REWALK_H

#include "fs/mount/fs.h"

int rewalk_open(struct fs *fs); /* before the first request is read */
void rewalk_close(struct fs *fs);

/* Whether the caller of a LOOKUP that came at `since_ns` has to wait elsewhere, and can. */
bool rewalk_is_due(fuse_req_t req, fuse_ino_t parent, const char *name, int64_t since_ns);
void rewalk_begin(fuse_req_t req, fuse_ino_t parent, const char *name); /* answers that LOOKUP */
/* Has to be called once for each GETATTR of a directory. True: it waits in place of a LOOKUP. */
bool rewalk_arrives(fuse_req_t req);
/* Such a GETATTR, or a request about a provisional link, is about to be answered. */
void rewalk_goes_on(fuse_req_t req);
bool rewalk_is_under_way(fuse_req_t req); /* so the kernel would not walk once more */

#endif
