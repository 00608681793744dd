/* Before an exclusive lock ends, what its holders have begun to write under it is committed, in
 * whichever file (file/section.h). No writer has asked for that, so the commits are unfinished
 * (notify.h), and a failure stops further writes. A writer that was killed keeps only its appends,
 * as at its close. FUSE loop only. */
#ifndef QFS_FS_SECTION_COMMIT_H
#define QFS_FS_SECTION_COMMIT_H

#include "fs/mount/commit/commit.h"

struct section_call {
    const struct section *ending; /* NULL: there is nothing to do */
    const struct inode *locked; /* who takes part in a lock on it is left to the caller; or NULL */
    bool is_for_release;        /* no request waits for `then` */
};

/* `then` gets the first failure. The pointers of `c` are borrowed until the first commit begins. */
void section_commit(struct fs *fs, struct section_call c, commit_then_cb then, void *data);

#endif
