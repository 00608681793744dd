/* Makes the answer to a transaction, by reading. Any thread.
 *
 * The store applies a transaction without making an answer. Afterwards the compares are decided
 * again as of the revision before it. Then each step reads the keys as they were when it ran: after
 * the changes of the steps before it. A transaction that only reads is answered in the same way. */
#ifndef QFS_FS_ETCD_KEYS_ANSWER_H
#define QFS_FS_ETCD_KEYS_ANSWER_H

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/keys_parts.h"

struct txn_answer {
    /* The caller's. */
    const struct task *task;
    struct store_reader *reader;
    bool on_loop;       /* QE_AGAIN beyond LOOP_ROWS or LOOP_BYTES */
    bool reads_nothing; /* only puts, which show nothing */
    bool is_alone;      /* it stands for a call with one step, and has that step's answer */
    bool took_rev;      /* its write has changed something */
    int64_t base;       /* the revision before a write; 0: nothing was written */
    const struct store_user *user; /* who reads */
    struct encoder out;            /* the caller frees it */
    uint64_t hidden;               /* as in store_kv_view */
    /* Its own. */
    struct store_kv_span span;
    bool wrote;
    int64_t changes; /* by the steps so far */
    int64_t oldest;  /* revision that the answer reads */
    int64_t rows_left;
    bool with_values, names_only; /* of the scan under way, as in store_kv_view */
    size_t rows_since_pause, bytes_at_pause;
};

int answer_make(struct txn_answer *a, const Etcdserverpb__TxnRequest *txn);

/* ---- For range.c ---- */

/* Reads a range as of `rev`, or, with 0, as the next step finds it. On a worker it takes several
 * transactions. */
int answer_scan(struct txn_answer *a, const struct store_range *range, int64_t rev, store_kv_cb cb,
                void *data);
/* Between two keys outside of a scan: checks the limits, and perhaps begins another transaction. */
int answer_pause(struct txn_answer *a);
/* The fields of a RangeResponse, but for the header. */
int range_answer(struct txn_answer *a, const Etcdserverpb__RangeRequest *request);

#endif
