#include "fs/etcd/keys/cost.h"

struct txn_cost {
    const struct task *task;
    struct store_reader *reader;
    struct store_kv_span span;
    struct store_kv_view view;
    /* Deletes may overlap, and a key is deleted only once. So a delete counts only if it begins
     * behind this key, where the earlier ones end. */
    struct store_bytes deleted_to;
    bool deleted_to_end;
};

/* The store reads the keys of an answer only to check rights. */
static int count_shown(struct txn_cost *c, struct store_range range)
{
    return c->view.user->uid && range.end.len ? store_kv_charge(c->reader, &c->view, &range) : 0;
}

static int count_range(struct txn_cost *c, const Etcdserverpb__RangeRequest *r)
{
    int err;

    if (r->revision > c->span.rev || (r->revision > 0 && r->revision < c->span.floor))
        return QE_RANGE;
    c->view.rev = r->revision > 0 ? r->revision : c->span.rev;
    err = count_shown(c, (struct store_range){bytes_of(r->key), bytes_of(r->range_end)});
    c->view.rev = c->span.rev;
    return err;
}

static int count_delete(struct txn_cost *c, const Etcdserverpb__DeleteRangeRequest *r)
{
    const struct store_range range = {bytes_of(r->key), bytes_of(r->range_end)};
    const struct store_bytes end = range.end.len ? range.end : range.key;
    const bool may_overlap =
        c->deleted_to_end || store_bytes_compare(range.key, c->deleted_to) <= 0;
    const int err = r->prev_kv ? count_shown(c, range) : 0;

    if (range.end.len == 1 && r->range_end.data[0] == 0)
        c->deleted_to_end = true;
    else if (store_bytes_compare(end, c->deleted_to) > 0)
        c->deleted_to = end;
    return err || may_overlap || !range.end.len ? err
                                                : store_kv_charge(c->reader, &c->view, &range);
}

static int count_txn(struct txn_cost *c, const Etcdserverpb__TxnRequest *txn)
{
    bool holds = true;
    int err = 0;

    for (size_t i = 0; !err && holds && i < txn->n_compare; i++) {
        const struct store_step compare = plan_compare(txn->compare[i]);

        err = task_is_abandoned(c->task) ? QE_INTR
                                         : store_kv_holds(c->reader, &c->view, &compare, &holds);
    }
    for (size_t i = 0; !err && i < (holds ? txn->n_success : txn->n_failure); i++) {
        const Etcdserverpb__RequestOp *op = holds ? txn->success[i] : txn->failure[i];

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            err = count_range(c, op->request_range);
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            err = count_delete(c, op->request_delete_range);
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            err = count_txn(c, op->request_txn);
    }
    return err;
}

/* Other errors than QE_2BIG and QE_INTR are left to the store, which knows which of them comes
 * first. */
static int count(const struct task *task, const Etcdserverpb__TxnRequest *txn,
                 struct store_reader *reader, int64_t *rows_left)
{
    const struct store_user user = user_of(door_client(task->call));
    struct txn_cost c = {.task = task, .reader = reader, .deleted_to = {"", 0}};
    int err;

    if (keys_read_begin(reader, &c.span))
        return 0;
    c.view = (struct store_kv_view){.rev = c.span.rev, .user = &user, .rows_left = *rows_left};
    err = count_txn(&c, txn);
    store_read_end(reader);
    *rows_left = c.view.rows_left;
    return err == QE_2BIG || err == QE_INTR ? err : 0;
}

bool cost_may_be_high(const struct task *task, const Etcdserverpb__TxnRequest *txn,
                      const struct txn_plan *plan)
{
    struct door *door = task->door;
    int64_t rows_left = LOOP_ROWS - (int64_t)plan->n_steps;
    struct store_glance glance;
    int err;

    if (!plan->n_ranges)
        return false;
    replica_glance(door->replica, &glance);
    if (glance.level < STORE_KEYS_2_LEVEL ||
        (int64_t)plan->n_ranges * (glance.n_files + glance.n_dirs) <= STORE_KV_ROWS_MAX)
        return false;
    if (rows_left <= 0 || door->is_busy)
        return true;
    err = count(task, txn, door->reader, &rows_left);
    keys_spend(door, LOOP_ROWS - rows_left);
    return err != 0;
}

int cost_check(const struct task *task, const Etcdserverpb__TxnRequest *txn,
               struct store_reader *reader)
{
    int64_t rows_left = STORE_KV_ROWS_MAX;

    return count(task, txn, reader, &rows_left);
}
