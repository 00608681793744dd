/* Looks at processes that close a file. To read the descriptor table of a process may take until
 * that process has our answer (proc_table.h). So it is done by threads for which nobody waits: what
 * they do not know in time is decided without them. The functions here are for the FUSE loop. */
#ifndef QFS_FS_LOOK_H
#define QFS_FS_LOOK_H

#include "fs/mount/fs.h"
#include "fs/mount/host/proc_table.h"

struct look {
    enum proc_table table; /* PROC_UNKNOWN: it cannot be read, or was not read in time */
    bool forbidden;        /* PROC_UNKNOWN: it cannot be read */
    bool killed;           /* PROC_GONE: the process was ended by a signal */
    int err;               /* PROC_UNKNOWN: QE_TIMEDOUT, QE_SHUTDOWN; 0: it cannot be read, or is in execve */
};
/* Called on the FUSE loop. */
typedef void (*look_cb)(struct fs *fs, struct look seen, void *data);
struct look_for {
    pid_t tid;          /* a thread that waits for the answer to a FLUSH */
    uint64_t ino, ino2; /* the file, by both its numbers: has the process a descriptor of it with write access? */
    unsigned others;    /* so many such descriptors do not count: they are of its other open files */
    bool children;      /* a descriptor of a child counts as well; without this a large table is searched in part */
    pid_t opener;       /* not 0: so does one of this process, of the parent and of its other children */
};
/* 0; QE_NOMEM: `cb` is not called. */
int look_start(struct fs *fs, const struct look_for *what, look_cb cb, void *data);
/* Calls back for the looks that have ended. `is_busy`: requests wait, so more closes may come. */
void look_tell(struct fs *fs, bool is_busy);
/* Gives up looks that take too long. Returns in how many ms it wants to be called again, or -1. */
int look_tick(struct fs *fs);
/* Whether no look is under way. */
bool look_none(const struct fs *fs);
/* Ends the threads. Looks that have not ended are told QE_SHUTDOWN. */
void look_close(struct fs *fs);

#endif
