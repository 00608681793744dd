/* A thread asks for the attributes of a file. The size that it is told and the content that it
 * reads next must belong together.
 *
 * The kernel does not say whether the thread asks by a path or by a descriptor. /proc may tell the
 * descriptor. If it does not, the requests tell whether a path was walked: a LOOKUP came first.
 * FUSE loop only. */
#ifndef QFS_FS_ASKER_H
#define QFS_FS_ASKER_H

#include "fs/mount/file/handle.h"

struct asker {
    pid_t tid;
    int fd; /* the descriptor by which it asks; PROC_BY_PATH; PROC_BY_UNKNOWN: by some descriptor */
    bool may_walk; /* PROC_BY_UNKNOWN: it may also ask by a path */
};

/* A LOOKUP of the thread has found the node. */
void asker_found(struct fs *fs, pid_t tid, uint64_t node);
/* The thread has used what it found, so its walk is over. */
void asker_forget(struct fs *fs, pid_t tid);

/* Whether the answer depends on how the thread asks. If not, no look into /proc is needed. */
bool asker_matters(const struct inode *in, pid_t tid);
/* `fd` is what /proc has told, as in struct proc_seen. */
struct asker asker_of(struct fs *fs, const struct inode *in, pid_t tid, int fd);

/* The open file whose size and times the asker is told: it has edits, and the asker uses a
 * descriptor for writing. NULL: the asker is told what is committed. */
struct handle *asker_writer(struct inode *in, struct asker who);
/* The open file whose edits the asker reads, or will read when it opens the file; or NULL. Without
 * `may_read` only the file's maker counts, since the kernel's size also serves strangers. */
const struct handle *asker_peeks_at(const struct inode *in, struct asker who, bool may_read);
/* The asker is about to be told `attr`. Its clean open files move to that version, unless they are
 * in the middle of another one; pinned.h may take them back. It needs the snapshot of `attr`. */
void asker_told(struct inode *in, struct asker who, struct store_attr *attr);

#endif
