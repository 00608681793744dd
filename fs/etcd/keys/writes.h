/* The puts and deletes of a transaction. No key may be put twice, or be put and deleted, unless the
 * two writes are in opposite branches. */
#ifndef QFS_FS_ETCD_KEYS_WRITES_H
#define QFS_FS_ETCD_KEYS_WRITES_H

#include "store/keys.h"

enum { WRITES_MAX = 4096 };

struct write {
    struct store_range range; /* borrowed */
    bool is_put;
    size_t branch; /* the innermost one that it is in */
};

struct writes {         /* all zeros at first */
    struct write *list; /* owned; in the order of the request */
    size_t n, cap;
    struct branch *branches; /* owned; those of a transaction are neighbours */
    size_t n_branches, cap_branches;
    size_t branch; /* that is being read */
};

/* Call these three before the first branch of a transaction, between the two, and after them. */
int writes_begin_txn(struct writes *writes);
void writes_begin_else(struct writes *writes);
void writes_end_txn(struct writes *writes);
/* KEYS_TOO_MANY_STEPS beyond WRITES_MAX. */
int writes_add(struct writes *writes, struct store_range range, bool is_put);
/* KEYS_DUPLICATE if two writes break the rule. */
int writes_check(const struct writes *writes);
void writes_fini(struct writes *writes);

#endif
