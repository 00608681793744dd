/* A locked file behaves as on a local disk.
 *
 * The open files of a lock's owner "take part" in the lock. Together they see one content:
 *   1. What one of them has written is committed before another one is used.
 *   2. Each of them shows the newest version, with its own edits on top.
 *   3. The size that the kernel has for the file is theirs, whoever else asks for it.
 * Other open files go on as without a lock. README.md has the reasons. FUSE loop only. */
#ifndef QFS_FS_LOCKED_H
#define QFS_FS_LOCKED_H

#include "fs/file/handle.h"

struct file_lock;

/* The lock in which an open file takes part; its own lock, if it has one. NULL: there is none. */
const struct file_lock *locked_by(const struct handle *h);
/* An open file that takes part in a lock and has written what is not committed; or NULL. */
const struct handle *locked_writer(const struct inode *in);
/* Whether a thread that asks for attributes is to be told what `writer` has written. */
bool locked_asks_as(const struct handle *writer, pid_t tid);
/* Moves an open file that takes part in a lock to the newest version. 0 or QE_*. */
int locked_catch_up(struct handle *h);

/* These begin the commits that have to come before a request. True: it has to wait for them. */
bool locked_before_use(struct handle *h);             /* it reads or writes through `h` */
bool locked_before_cut(struct inode *in, pid_t tid);  /* it truncates the file by name */
bool locked_before_size(struct inode *in, pid_t tid); /* it asks for the size */

#endif
