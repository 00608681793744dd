/* Limits on what users have written and not committed, and the list of the drafts that only append.
 * FUSE loop only. */
#ifndef QFS_FS_DIRTY_H
#define QFS_FS_DIRTY_H

#include "fs/mount/file/handle.h"

/* Whether one more open file of this user may get edits: 0 or QE_MFILE. */
int dirty_admit(struct fs *fs, uid_t uid);
/* Whether the user may have `size` more bytes of edits: 0 or QE_NOMEM. */
int dirty_room(const struct fs *fs, uid_t uid, size_t size);
/* Counts the edits of an open file. It has to be called after each change of `edits` or `dirty`. */
void dirty_note(struct handle *h);
void dirty_unlist_appender(struct handle *h); /* until the next dirty_note */

#endif
