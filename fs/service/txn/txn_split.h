/* Turns a transaction into conditions and operations for the store. If all fits into one part, that
 * is one command. Else each part is staged by a command of its own, and a last command makes them
 * take effect together. */
#ifndef QFS_FS_SERVICE_TXN_TXN_SPLIT_H
#define QFS_FS_SERVICE_TXN_TXN_SPLIT_H

#include "fs/service/txn/txn.h"

enum { TXN_PART_ITEMS = 1024 }; /* conditions in a part, and operations in a part, at most */

/* How far the conditions and operations of a transaction have been put into parts. Each field is
 * the next item of its kind. Operations are those of txn->ops first, then the attributes and xattrs
 * that are left in the nodes. */
struct txn_cursor {
    const struct txn_read *read;
    size_t condition; /* index into txn->conditions */
    size_t op;        /* index into txn->ops */
    const struct txn_node *node;
    const struct txn_xattr *xattr; /* of `node` */
    int round;                     /* of the xattrs of `node`: XATTR_* */
    bool in_node;                  /* the attributes of `node` are done: its xattrs are next */
};

struct txn_part {
    struct store_condition conditions[TXN_PART_ITEMS];
    struct store_op ops[TXN_PART_ITEMS];
    void *owned[2 * TXN_PART_ITEMS]; /* memory that `ops` point to */
    size_t n_conditions, n_ops, n_owned, bytes;
    bool failed; /* out of memory: the part is incomplete */
};

struct txn_cursor txn_first(const struct txn *t);
/* Fills the part with what comes next. True: it is the last one. */
bool txn_part_fill(struct txn *t, struct txn_cursor *at, struct txn_part *p);
int txn_part_encode(const struct txn_part *p, struct buf *out); /* for STORE_OP_STAGE */
void txn_part_clear(struct txn_part *p);
/* For a dry run. QE_ROFS: this member is a reader, and the store would refuse it an operation. */
int txn_check_places(struct txn *t, uint32_t member);

/* `number` is the store's: which condition or operation has failed, from 1; 0: none of them. */
bool txn_is_conflict(int err, uint64_t number);
/* Appends what such a conflict was about to t->reason. */
void txn_tell_conflict(struct txn *t, struct txn_part *scratch, int err, uint64_t number);
/* Appends the path of an inode, or of `name` in it, to t->reason. */
void txn_tell_path(struct txn *t, uint64_t ino, const char *name);
/* Whether all that was read is the same at a later revision. QE_CANCELED: no, and t->reason has the
 * first path that differs. */
int txn_check_reads(struct txn *t, int64_t at, struct cancel cancel);

#endif
