/* Which versions of files are unfinished: their writer has not asked for the commit, and goes on.
 * A rename finishes a file as it is then, since that is how programs put a file into use.
 *
 * Each machine notes that while it applies the log. It remembers the writers that go on, and the
 * last ones that have ended. Any other version counts as finished, but late_ends.h still knows if
 * it may have been held back. replica_version_of in replica.h answers from memory. The store has
 * the same rows (store/writing.h), for the next start and for machines that fetch the database. */
#ifndef QFS_REPLICA_APPLY_WRITING_H
#define QFS_REPLICA_APPLY_WRITING_H

#include <pthread.h>

#include "store/store.h"

struct writing {
    pthread_mutex_t lock;      /* of the next six; only the store thread changes them */
    struct open_writer *open;  /* by inode; owned */
    struct past_writers *past; /* by inode, the least recently written first; owned */
    size_t n_past;             /* writers */
    struct late_ends *late;    /* owned; NULL before writing_load */
    struct open_writer *fresh; /* the last one, until another file changes; `late` lacks only it */
    int64_t rev;               /* the newest one */

    uint64_t followed; /* the position of the last transaction */
    struct buf edits;  /* of struct row_edit: what that transaction does to the rows */
    bool lacks_edits;  /* there was no memory for one */
    bool is_stored;    /* the store keeps rows */
};

void writing_init(struct writing *w);
void writing_fini(struct writing *w);

/* Reads the rows at the start. `dir` is the data directory. Damage is left to the repair. */
int writing_load(struct writing *w, struct store *s, const char *dir, struct buf *why);
void writing_flush(struct writing *w); /* at the stop: late_ends_flush */
/* For the sink's `committing`, before anybody can read these changes. */
int writing_follow(struct writing *w, struct store *s, const struct store_change *changes,
                   size_t n);
/* Calls store_switch, and reads the rows of the new database before it answers a question. */
int writing_switch_store(struct writing *w, struct store *s, struct buf *why);

#endif
