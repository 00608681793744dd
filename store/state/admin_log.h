/* Writes the record of administration (../admin_log.h). No compaction and no wipe touches it, and a
 * restore keeps it. It decides no result, and is not hashed. */
#ifndef QFS_STORE_STATE_ADMIN_LOG_H
#define QFS_STORE_STATE_ADMIN_LOG_H

#include "store/internal.h"

struct admin_log_mark { /* the state before a command, to see what that has changed */
    int64_t rev;
    uint64_t hash;
    bool closed;
    size_t n_changes;
};

static inline struct admin_log_mark admin_log_mark(const struct store *s)
{
    return (struct admin_log_mark){s->st.rev, s->st.hash, s->st.closed, s->changes.n};
}

/* Adds the entries of a command that has succeeded with the inode or id `result`, if it has any. */
int admin_log_note(struct store *s, const struct store_command *cmd, uint64_t result,
                   const struct admin_log_mark *before);
/* Adds that this cluster was made from revision `rev` of the one whose id the store still has. */
int admin_log_note_restore(struct store *s, const struct store_command *by, int64_t rev);
int admin_log_load(struct store *s); /* the fields of struct state that follow from the tables */

int op_backup(struct store *s, struct txn *t, const struct store_op *op, uint64_t *ino);

#endif
