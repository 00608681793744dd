/* Deletes the rows of single versions. store/disk/compact.c has the rules, and makes the passes. */
#ifndef QFS_STORE_PRUNE_H
#define QFS_STORE_PRUNE_H

#include "store/internal.h"

struct prune_row {                 /* of ver */
    int64_t seq, prev, vseq, size; /* as in the table */
    uint64_t ino;
    int op;
    uint64_t parent; /* the binding that it ended: deletions and renames only */
    uint8_t name[STORE_NAME_MAX];
    size_t name_len;
};

int64_t prune_target(const struct store *s); /* where a pass ends that begins now */
bool compact_pending(const struct store *s);
void prune_read(sqlite3_stmt *q, struct prune_row *r); /* from STMT_VER_SCAN */
int prune_row(struct store *s, const struct prune_row *r);
/* All that is left of a deleted inode whose end, row `seq`, is at or before the compacted revision.
 */
int compact_dead(struct store *s, uint64_t ino, int64_t seq);

#endif
