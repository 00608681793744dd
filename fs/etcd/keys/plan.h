/* Checks a transaction as far as that needs no state, and turns it into the store's steps. */
#ifndef QFS_FS_ETCD_KEYS_PLAN_H
#define QFS_FS_ETCD_KEYS_PLAN_H

#include "fs/etcd/keys/keys_parts.h"
#include "fs/etcd/keys/writes.h"

struct txn_plan {
    struct buf steps;   /* owned */
    bool puts, deletes; /* in any branch */
    bool needs_newest;  /* it has a range that is not serializable, or none at all */
    bool shows_state;   /* its answer needs more than its revision */
    int64_t oldest_rev; /* that a range names; INT64_MAX: none does */
    size_t n_steps;     /* with the compares */
    size_t n_ranges;    /* steps with an end; a delete that shows its keys counts twice */
    size_t n_values;    /* compares of a value */
    size_t n_kept;      /* puts that keep the value */
    struct writes writes;
};

/* `list_max` is the setting max-txn-ops. `plan` needs plan_fini, also after an error. */
int plan_make(const Etcdserverpb__TxnRequest *txn, size_t list_max, struct txn_plan *plan);
void plan_fini(struct txn_plan *plan);
/* Whether it deletes so few keys that it makes room on a disk that is nearly full. */
bool plan_frees(const struct txn_plan *plan, struct store_reader *reader);
/* Of a compare that plan_make has accepted. */
struct store_step plan_compare(const Etcdserverpb__Compare *compare);

#endif
