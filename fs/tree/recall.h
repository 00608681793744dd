/* Takes back single names that the kernel keeps. Only a member that is alone lets it keep any.
 *
 * The kernel knows what system calls do to a name. It does not know what a transaction or the end
 * of a lease does. So it must not keep a name that one of these may remove:
 *   - A transaction recalls the names that it removes or moves before it is submitted. The kernel
 *     keeps no further name until the result is known.
 *   - The name of a file that is attached to a lease is never kept. Attaching recalls it.
 *   - All names are recalled before a second member is added.
 *
 * A recalled name stays valid, and so do mounts, working directories and open files below it. The
 * kernel only asks for the name again at its next use.
 *
 * FUSE loop only, unless a comment says otherwise. */
#ifndef QFS_FS_RECALL_H
#define QFS_FS_RECALL_H

#include "fs/file/inode.h"

int recall_open(struct fs *fs); /* 0 or QE_NOMEM */
void recall_close(struct fs *fs);

/* The kernel is about to be told the name of `in`. Returns for how many seconds it may keep the
 * name: `keep_s` or 0. */
double recall_grant(struct fs *fs, struct inode *in, const struct store_attr *attr, double keep_s);

/* One more (1) or one less (-1) reason for which the kernel may keep no further name. */
void recall_hold(struct fs *fs, int change);
/* Notes that the name of an inode is to be recalled. recall_finish begins with the work. */
void recall_name(struct fs *fs, uint64_t ino);
/* Calls `settle` when all names that were noted so far are recalled, perhaps at once. pending.h
 * tells about the last three arguments. */
void recall_finish(struct fs *fs, fuse_req_t req, pending_settle_cb settle, void *data);

/* Replica's hook `may_admit`, on any thread: whether the kernel keeps no name now, and will keep
 * none for some seconds. If not, all names are recalled, and a later call returns true. */
bool recall_all(struct fs *fs);

/* Replica's hook `changed`, on the store thread: recalls the names of attached files. */
void recall_changed(struct fs *fs, const struct store_change *changes, size_t n);

#endif
