/* Writers that the daemon cannot see. None of their closes is known to be the last one, so RELEASE
 * commits, when no caller is left to hear of a failure. Instead each close waits for a majority, as
 * long as a commit would, and reports what would keep the commit from succeeding. FUSE loop only.
 */
#ifndef QFS_FS_UNSEEN_H
#define QFS_FS_UNSEEN_H

#include "fs/mount/file/handle.h"

enum unseen {
    UNSEEN_FOREIGN,   /* the process is in another pid namespace */
    UNSEEN_FORBIDDEN, /* the daemon may not look into it */
    UNSEEN_N
};

/* Says what is at risk, and names the remedy. */
const char *unseen_warning(enum unseen why);
/* Logs the warning, once. */
void unseen_tell(struct fs *fs, enum unseen why);
/* Answers the FLUSH of an open file with edits. They stay for RELEASE, also after a failure. */
void unseen_close(fuse_req_t req, struct handle *h);

#endif
