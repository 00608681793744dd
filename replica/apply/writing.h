/* Which versions of files are unfinished: their writer has not asked for the commit, and goes on.
 * A rename finishes a file as it is then, since that is how programs put a file into use.
 *
 * The store does not keep that (STORE_UNFINISHED), so each machine notes it while it applies the
 * log. It remembers the writers that go on, also over a clean restart, and the last ones that have
 * ended. Any other version counts as finished, but late_ends.h still knows if it may have been held
 * back. replica_version_of in replica.h answers for it. */
#ifndef QFS_REPLICA_APPLY_WRITING_H
#define QFS_REPLICA_APPLY_WRITING_H

#include <pthread.h>

#include "store/store.h"

struct writing {
    pthread_mutex_t lock;      /* of all the rest; only the store thread changes it */
    struct open_writer *open;  /* by inode; owned */
    struct past_writers *past; /* by inode, the least recently written first; owned */
    size_t n_past;             /* spans */
    struct late_ends *late;    /* owned; NULL before writing_load */
    struct open_writer *fresh; /* the last one, until another file changes; `late` lacks only it */
    int64_t rev;               /* the newest one */
};

void writing_init(struct writing *w);
void writing_fini(struct writing *w);

/* Call it before anybody can read these changes. */
void writing_follow(struct writing *w, const struct store_change *changes, size_t n);
/* For a fetched database, with which the ends of writers may have been missed. */
void writing_forget(struct writing *w);

/* `applied` is the position of the store. The file counts only at the same position. */
void writing_save(struct writing *w, const char *dir, uint64_t applied);
void writing_load(struct writing *w, const char *dir, uint64_t applied, int64_t rev);

#endif
