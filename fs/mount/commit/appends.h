/* Appends do not wait for a close: they are committed a second after the first of them, and when
 * the mount ends. Such a commit is unfinished (notify.h).
 *
 * Nobody waits for its result, so a failure loses what was written. That is why it begins only
 * after a majority has answered a barrier. During an outage the appends stay in their draft, which
 * a restart hands over. A commit that the outage has caught cannot go back there, since it may have
 * reached the leader. So it waits for its result, until a close has waited behind it for
 * `close-timeout`. FUSE loop only. */
#ifndef QFS_FS_APPENDS_H
#define QFS_FS_APPENDS_H

#include "fs/mount/fs.h"

int appends_tick(struct fs *fs);        /* how many ms the loop may sleep; -1: any time */
void appends_commit_all(struct fs *fs); /* no further write will be served */

#endif
