/* Files that are open for writing outlast a clean restart, with their uncommitted writes.
 *
 * A shell ignores the result of close(2), so it would not notice if a restart dropped what a slow
 * `cmd > f` has written. The daemon that leaves therefore appends one record for each writer to the
 * notebook's file. A writer without a usable record fares as after a crash. FUSE loop only. */
#ifndef QFS_FS_WRITERS_H
#define QFS_FS_WRITERS_H

#include "fs/mount/file/handle.h"
#include "fs/mount/host/notebook.h"

/* `fd` is the notebook's. No request may be served afterwards. */
void writers_save(struct fs *fs, int fd);
/* Whether the last daemon has saved any. It is for a notebook that has not been taken over. */
bool writers_are_saved(const struct notebook *book);

/* Makes the open file of a note, without its cursor and draft. NULL: out of memory. */
typedef struct handle *(*writers_open_cb)(struct fs *fs, struct inode *in, struct note *n);
/* Opens the writers that the last daemon has saved, and frees their records. It comes after the
 * nodes are revived, and before the other open files. */
void writers_restore(struct fs *fs, int fd, writers_open_cb open_file);

#endif
