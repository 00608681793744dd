#include "fs/etcd/keys/plan.h"

/* ---- Steps ---- */

static int add_step(struct txn_plan *plan, const struct store_step *step)
{
    if (step->range.key.len == 0)
        return KEYS_NO_KEY;
    plan->n_kept += (step->flags & STORE_STEP_KEEPS_VALUE) != 0;
    if (step->range.end.len)
        plan->n_ranges += step->flags & STORE_STEP_SHOWS_OLD ? 2 : 1;
    return store_step_encode(step, &plan->steps);
}

struct store_step plan_compare(const Etcdserverpb__Compare *c)
{
    static const enum store_compare results[] = {STORE_EQ, STORE_GT, STORE_LT, STORE_NE};
    static const struct {
        enum store_step_target target;
        Etcdserverpb__Compare__TargetUnionCase field;
    } targets[] = {
        {STORE_TARGET_VERSION, ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION},
        {STORE_TARGET_CREATE, ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION},
        {STORE_TARGET_MOD, ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION},
        {STORE_TARGET_VALUE, ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE},
        {STORE_TARGET_LEASE, ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE},
    };
    struct store_step step = {.kind = STORE_STEP_COMPARE,
                              .target = targets[c->target].target,
                              .compare = results[c->result],
                              .range = {bytes_of(c->key), bytes_of(c->range_end)}};

    if (c->target_union_case != targets[c->target].field) /* then the other side is 0, or empty */
        return step;
    if (step.target == STORE_TARGET_VALUE)
        step.value = bytes_of(c->value);
    else
        step.number = c->version; /* the numbers of the union are in one place */
    return step;
}

static int add_compare(struct txn_plan *plan, const Etcdserverpb__Compare *compare)
{
    struct store_step step;

    if ((unsigned)compare->target > ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE ||
        (unsigned)compare->result > ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL)
        return KEYS_BAD_COMPARE;
    step = plan_compare(compare);
    plan->n_values += step.target == STORE_TARGET_VALUE;
    plan->shows_state = true;
    return add_step(plan, &step);
}

static int add_range(struct txn_plan *plan, const Etcdserverpb__RangeRequest *r)
{
    const struct store_step step = {.kind = STORE_STEP_RANGE,
                                    .range = {bytes_of(r->key), bytes_of(r->range_end)},
                                    .number = r->revision};

    if ((unsigned)r->sort_order > ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        (unsigned)r->sort_target > ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE)
        return r->key.len ? KEYS_BAD_SORT : KEYS_NO_KEY;
    if (r->revision > 0 && r->revision < plan->oldest_rev)
        plan->oldest_rev = r->revision;
    plan->needs_newest = plan->needs_newest || !r->serializable;
    plan->shows_state = true;
    return add_step(plan, &step);
}

static int add_put(struct txn_plan *plan, const Etcdserverpb__PutRequest *r)
{
    const struct store_step step = {.kind = STORE_STEP_PUT,
                                    .flags = (r->prev_kv ? STORE_STEP_SHOWS_OLD : 0u) |
                                             (r->ignore_value ? STORE_STEP_KEEPS_VALUE : 0u) |
                                             (r->ignore_lease ? STORE_STEP_KEEPS_LEASE : 0u),
                                    .range.key = bytes_of(r->key),
                                    .value = bytes_of(r->value),
                                    .number = r->lease};
    int err = add_step(plan, &step);

    if (err)
        return err;
    if (r->ignore_value && r->value.len)
        return KEYS_HAS_VALUE;
    if (r->ignore_lease && r->lease)
        return KEYS_HAS_LEASE;
    if (r->key.len > STORE_KV_KEY_MAX)
        return QE_2BIG;
    plan->puts = true;
    plan->shows_state = plan->shows_state || r->prev_kv;
    return writes_add(&plan->writes, step.range, true);
}

static int add_delete(struct txn_plan *plan, const Etcdserverpb__DeleteRangeRequest *r)
{
    const struct store_step step = {.kind = STORE_STEP_DELETE,
                                    .flags = r->prev_kv ? STORE_STEP_SHOWS_OLD : 0,
                                    .range = {bytes_of(r->key), bytes_of(r->range_end)}};
    int err = add_step(plan, &step);

    plan->deletes = plan->shows_state = true;
    return err ? err : writes_add(&plan->writes, step.range, false);
}

/* ---- Transactions ---- */

struct nesting {
    size_t list_max; /* compares or steps in a list, less those of the lists around it */
    int depth;
};

static int add_txn(struct txn_plan *plan, const Etcdserverpb__TxnRequest *txn,
                   struct nesting nesting);

static int add_op(struct txn_plan *plan, const Etcdserverpb__RequestOp *op, struct nesting nesting)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return add_range(plan, op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return add_put(plan, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return add_delete(plan, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        plan->needs_newest = true;
        return add_txn(plan, op->request_txn, nesting);
    default:
        return QE_NOENT; /* as etcd */
    }
}

static size_t larger(size_t a, size_t b)
{
    return a > b ? a : b;
}

static int add_txn(struct txn_plan *plan, const Etcdserverpb__TxnRequest *txn,
                   struct nesting nesting)
{
    const size_t longest = larger(txn->n_compare, larger(txn->n_success, txn->n_failure));
    const struct store_step step = {.kind = STORE_STEP_TXN,
                                    .n_compares = (uint32_t)txn->n_compare,
                                    .n_then = (uint32_t)txn->n_success,
                                    .n_else = (uint32_t)txn->n_failure};
    int err;

    plan->n_steps += txn->n_compare + txn->n_success + txn->n_failure;
    if (longest > nesting.list_max || ++nesting.depth > STORE_KV_DEPTH_MAX ||
        plan->n_steps > STORE_KV_STEPS_MAX)
        return KEYS_TOO_MANY_STEPS;
    nesting.list_max -= longest;
    err = store_step_encode(&step, &plan->steps);
    for (size_t i = 0; !err && i < txn->n_compare; i++)
        err = add_compare(plan, txn->compare[i]);
    if (!err)
        err = writes_begin_txn(&plan->writes);
    if (err)
        return err;
    for (size_t i = 0; !err && i < txn->n_success; i++)
        err = add_op(plan, txn->success[i], nesting);
    if (err)
        return err;
    writes_begin_else(&plan->writes);
    for (size_t i = 0; !err && i < txn->n_failure; i++)
        err = add_op(plan, txn->failure[i], nesting);
    if (!err)
        writes_end_txn(&plan->writes);
    return err;
}

int plan_make(const Etcdserverpb__TxnRequest *txn, size_t list_max, struct txn_plan *plan)
{
    int err;

    *plan = (struct txn_plan){.n_steps = 1,
                              .oldest_rev = INT64_MAX,
                              .needs_newest = txn->n_success + txn->n_failure == 0};
    err = add_txn(plan, txn, (struct nesting){list_max, 0});
    return err ? err : writes_check(&plan->writes);
}

void plan_fini(struct txn_plan *plan)
{
    buf_fini(&plan->steps);
    writes_fini(&plan->writes);
}

bool plan_frees(const struct txn_plan *plan, struct store_reader *reader)
{
    struct store_kv_view view = {.rows_left = LOOP_ROWS};
    struct store_kv_span span;
    const size_t n = plan->writes.n;
    const struct write *writes = plan->writes.list;
    int err = 0;

    if (plan->puts || n > LOOP_ROWS)
        return false;
    if (n == 1 && writes[0].range.end.len == 0)
        return true;
    if (keys_read_begin(reader, &span))
        return false;
    view.rev = span.rev;
    for (size_t i = 0; !err && i < n; i++)
        err = store_kv_range(reader, &view, &writes[i].range, (struct store_bytes){0}, NULL, NULL);
    store_read_end(reader);
    return !err;
}
