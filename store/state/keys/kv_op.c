/* A transaction on keys, STORE_OP_KV. It runs in three passes:
 *
 * 1. All compares are decided on the state before, nested ones too. That chooses the steps.
 * 2. The chosen steps are checked in order, on the state before: revisions, leases, the keys whose
 *    value or lease is kept, and the right to read what the answer will show.
 * 3. The puts and deletes run in order (kv_write.c, kv_delete.c), in a savepoint. A lone put of a
 *    key that is there needs none, since it is refused before it writes.
 *
 * The store makes no answer. The member that was asked reads it afterwards, from the history. */
#include <stdlib.h>

#include "store/base/le.h"
#include "store/state/keys/kv.h"
#include "store/state/lease.h"

struct chosen {
    struct store_step step;
    uint64_t lease; /* of a put: the store's id */
};

struct transaction {
    struct kv_command command;
    bool may_put;
    struct store_bytes unread; /* of the steps */
    size_t n_read, n_ranges;
    struct chosen *chosen; /* owned */
    size_t n_chosen, cap_chosen;
};

/* ---- Choosing ---- */

static int next_step(struct transaction *x, struct store_step *out)
{
    int err = x->n_read++ < STORE_KV_STEPS_MAX ? kv_step_next(&x->unread, out) : QE_2BIG;

    if (err || x->command.s->st.level >= STORE_KEYS_2_LEVEL)
        return err;
    return out->range.end.len && x->n_ranges++ == STORE_KV_RANGES_MAX ? QE_2BIG : 0;
}

static int choose_txn(struct transaction *x, const struct store_step *txn, bool taken, int depth);

/* `taken`: this branch runs. The other ones are only read to their end. */
static int choose_branch(struct transaction *x, uint32_t n, bool taken, int depth)
{
    int err = 0;

    for (uint32_t i = 0; !err && i < n; i++) {
        struct store_step step;

        err = next_step(x, &step);
        if (err)
            break;
        if (step.kind == STORE_STEP_COMPARE || (step.kind == STORE_STEP_PUT && !x->may_put))
            err = QE_INVAL;
        else if (step.kind == STORE_STEP_TXN)
            err = choose_txn(x, &step, taken, depth + 1);
        else if (taken && !(err = ARRAY_RESERVE(x->chosen, x->cap_chosen, x->n_chosen + 1)))
            x->chosen[x->n_chosen++] = (struct chosen){.step = step};
    }
    return err;
}

static int choose_txn(struct transaction *x, const struct store_step *txn, bool taken, int depth)
{
    bool holds = true;
    int err = txn->kind == STORE_STEP_TXN && depth <= STORE_KV_DEPTH_MAX ? 0 : QE_INVAL;

    for (uint32_t i = 0; !err && i < txn->n_compares; i++) {
        struct kv_scan scan = kv_command_scan(&x->command, KV_READ);
        struct store_step compare;

        err = next_step(x, &compare);
        if (!err && compare.kind != STORE_STEP_COMPARE)
            err = QE_INVAL;
        if (!err && taken && holds)
            err = kv_holds(&scan, &compare, &holds);
    }
    if (!err)
        err = choose_branch(x, txn->n_then, taken && holds, depth);
    return err ? err : choose_branch(x, txn->n_else, taken && !holds, depth);
}

/* ---- Checking ---- */

/* `rev` 0: as it is now. */
static int check_readable(struct kv_command *c, const struct store_range *range, int64_t rev)
{
    struct kv_scan scan = kv_command_scan(c, KV_READ);

    if (rev > 0) {
        scan.guard.at = rev;
        scan.position = seq_of(rev + 1, 0);
    }
    return c->user ? kv_scan(&scan, range, KV_TEXT(""), NULL, NULL) : 0;
}

static int check_range(struct kv_command *c, const struct store_step *step)
{
    const struct state *st = &c->s->st;

    if (step->number > st->rev)
        return QE_RANGE;
    if (step->number > 0 && step->number < kv_floor(st->kv_from, st->compacted, st->kv_floor))
        return QE_COMPACTED;
    return check_readable(c, &step->range, step->number);
}

static int check_kept_key(struct kv_command *c, const struct store_step *step)
{
    struct kv_scan scan = kv_command_scan(c, 0);
    struct kv_row row;
    int err = kv_guard_range(&scan.guard, &step->range);

    if (!err)
        err = kv_get(&c->s->conn, step->range.key, &row);
    return err || row.seq ? err : QE_NOENT;
}

static int check_put(struct kv_command *c, struct chosen *put)
{
    const struct store_step *step = &put->step;
    struct store_lease lease;
    int err = step->range.key.len > STORE_KV_KEY_MAX ? QE_2BIG : 0;

    if (!err && step->flags & (STORE_STEP_KEEPS_VALUE | STORE_STEP_KEEPS_LEASE))
        err = check_kept_key(c, step);
    if (err || step->number == 0 || step->flags & STORE_STEP_KEEPS_LEASE)
        return err;
    err = kv_lease_by_number(&c->s->conn, step->number, &lease);
    if (err == QE_NOENT || (!err && lease.left_ns == LEASE_ENDING))
        return QE_NODATA;
    if (err)
        return err;
    put->lease = lease.id;
    return !c->user || c->user->uid == lease.owner ? 0 : QE_ACCES;
}

static int check_step(struct kv_command *c, struct chosen *chosen)
{
    const struct store_step *step = &chosen->step;
    int err = 0;

    if (step->kind == STORE_STEP_RANGE)
        return check_range(c, step);
    if (step->kind == STORE_STEP_PUT)
        err = check_put(c, chosen);
    if (!err && step->flags & STORE_STEP_SHOWS_OLD)
        err = check_readable(c, &step->range, 0);
    return err;
}

/* ---- The whole ---- */

static bool is_one_put_at_most(const struct transaction *x)
{
    size_t n_puts = 0;

    for (size_t i = 0; i < x->n_chosen; i++) {
        if (x->chosen[i].step.kind == STORE_STEP_DELETE)
            return false;
        n_puts += x->chosen[i].step.kind == STORE_STEP_PUT;
    }
    return n_puts <= 1;
}

static int run(struct transaction *x)
{
    struct kv_command *c = &x->command;
    const int64_t bytes_before = c->s->st.live_bytes;
    struct store_step txn;
    int err = next_step(x, &txn);

    if (!err)
        err = choose_txn(x, &txn, true, 1);
    if (!err && x->unread.len)
        err = QE_INVAL;
    for (size_t i = 0; !err && i < x->n_chosen; i++)
        err = check_step(c, &x->chosen[i]);
    if (!err && !is_one_put_at_most(x))
        err = savepoint_take(c->s, c->t);
    for (size_t i = 0; !err && i < x->n_chosen; i++) {
        const struct chosen *chosen = &x->chosen[i];

        if (chosen->step.kind == STORE_STEP_PUT)
            err = kv_put(c, &chosen->step, chosen->lease);
        else if (chosen->step.kind == STORE_STEP_DELETE)
            err = kv_delete(c, &chosen->step);
    }
    if (!err && c->s->st.live_bytes > bytes_before && c->s->st.live_bytes > c->s->st.quota)
        err = QE_NOSPC; /* with the rows of the new keys */
    return err;
}

int op_kv(struct store *s, struct txn *t, const struct store_op *op, uint64_t *ino)
{
    struct store_user user = {t->cmd->uid, t->cmd->gid, NULL, op->name2.len / 4};
    struct transaction x = {.command = {s, t, user.uid ? &user : NULL, STORE_KV_ROWS_MAX, 0},
                            .may_put = op->kind == STORE_OP_KV,
                            .unread = op->bytes};
    uint32_t *groups = NULL;
    int err;

    if (!s->st.kv_from)
        return QE_NOTSUP;
    if (op->name2.len % 4)
        return QE_INVAL;
    if (user.n_groups && !(user.groups = groups = malloc(op->name2.len)))
        return QE_NOMEM;
    for (size_t i = 0; i < user.n_groups; i++)
        groups[i] = le32_get((const uint8_t *)op->name2.data + 4 * i);
    err = run(&x);
    *ino = t->takes_rev;
    if (err == QE_ACCES && s->st.level >= STORE_WHOLE_RANGE_LEVEL)
        *ino = x.command.hidden;
    free(x.chosen);
    free(groups);
    return err;
}
