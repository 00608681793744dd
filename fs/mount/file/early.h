/* Notes which programs may have looked at a file too early.
 *
 * The kernel sends IN_CREATE and IN_MODIFY at once, but other programs see the name and the content
 * only after the commit. A watcher looks after the last of these events. Either it finds the
 * commit, or its look is noted here. Only then is the commit told again (commit/notify.h).
 *
 * Reads through etcd's API and on other machines are not noted. FUSE loop only. */
#ifndef QFS_FS_EARLY_H
#define QFS_FS_EARLY_H

#include "fs/mount/file/handle.h"

/* A program is shown the committed attributes of the file. */
void early_note_look(struct inode *in);
/* The same for a stat by the thread `tid`, which is shown the draft of `shown` unless that is NULL.
 */
void early_note_stat(struct inode *in, pid_t tid, const struct handle *shown);
/* An open file ends. It may have been read until now, also through a mapping. */
void early_note_release(const struct handle *h);
/* A LOOKUP is told that the name is missing, although other sessions may be making such a file. */
void early_note_missing(struct fs *fs, uint64_t parent, const char *name);
/* A listing for that session lacks the files that other sessions are making in the directory. */
void early_note_listing(struct fs *fs, uint64_t dir, pid_t tid);
/* A program may have tried to look at any file. */
void early_note_any(struct fs *fs);

/* Whether a program may have looked at the file since that time, other than through `writer`. */
bool early_was_looked_at(const struct handle *writer, int64_t since_ns);

#endif
