/* The rows of the tables kv, kv_gone and kv_log, with what they count in the hash and the quota.
 * Also the operation that fills or empties them. */
#include <assert.h>

#include "store/state/allowance.h"
#include "store/state/keys/kv.h"

enum { PRUNE_ROWS = 256 };

struct kv_row kv_row_at(sqlite3_stmt *q, int column)
{
    return (struct kv_row){col_i(q, column), col_i(q, column + 1), col_i(q, column + 2),
                           col_i(q, column + 3), col_i(q, column + 4)};
}

static void bind_row(sqlite3_stmt *q, int first, const struct kv_row *row)
{
    bind_i(q, first, row->id);
    bind_i(q, first + 1, row->seq);
    bind_i(q, first + 2, row->create_rev);
    bind_i(q, first + 3, row->version);
    bind_i(q, first + 4, row->lease);
}

struct kv_row kv_row_after(const struct kv_row *was, int64_t id, int64_t seq, int64_t lease)
{
    if (seq == 0)
        return (struct kv_row){.id = id};
    return (struct kv_row){id, seq, was->seq ? was->create_rev : rev_of(id), was->version + 1,
                           lease};
}

struct store_kv kv_shown(struct store_bytes key, const struct kv_row *row)
{
    return (struct store_kv){.key = key,
                             .create_rev = row->create_rev,
                             .mod_rev = rev_of(row->id),
                             .version = row->version,
                             .lease = row->lease,
                             .seq = row->seq};
}

static int select_row(struct conn *c, enum stmt which, struct store_bytes key, struct kv_row *out)
{
    sqlite3_stmt *q = conn_stmt(c, which);
    bool found;
    int err;

    bind_b(q, 1, key.data, key.len);
    err = conn_row(c, q, &found);
    *out = found ? kv_row_at(q, 1) : (struct kv_row){0};
    conn_reset(q);
    return err;
}

int kv_get(struct conn *c, struct store_bytes key, struct kv_row *out)
{
    int err = select_row(c, STMT_KV_GET, key, out);

    if (err || out->id || c->level < STORE_KEYS_2_LEVEL)
        return err;
    return select_row(c, STMT_KV_GONE_GET, key, out);
}

static int delete_row(struct conn *c, enum stmt which, struct store_bytes key)
{
    sqlite3_stmt *q = conn_stmt(c, which);

    bind_b(q, 1, key.data, key.len);
    return conn_run(c, q);
}

/* From level 6 on the row of a deleted key is in table kv_gone. */
static int write_row(struct conn *c, struct store_bytes key, const struct kv_row *was,
                     const struct kv_row *is)
{
    const bool has_gone = c->level >= STORE_KEYS_2_LEVEL;
    const bool goes = has_gone && !is->seq, returns = has_gone && was->id && !was->seq;
    sqlite3_stmt *q = conn_stmt(c, goes ? STMT_KV_GONE_INSERT : STMT_KV_SET);
    int err;

    assert(was->seq || is->seq);
    bind_b(q, 1, key.data, key.len);
    if (goes)
        bind_i(q, 2, is->id);
    else
        bind_row(q, 2, is);
    err = conn_run(c, q);
    if (!err && (goes || returns))
        err = delete_row(c, goes ? STMT_KV_DELETE : STMT_KV_GONE_DELETE, key);
    return err;
}

static void account_row(struct store *s, struct store_bytes key, const struct kv_row *was,
                        const struct kv_row *is)
{
    const int64_t cost = KV_ROW_COST + (int64_t)key.len;

    if (was->seq) {
        s->st.hash -= hash_kv(key, was);
        s->st.live_bytes -= cost;
    }
    if (is->seq) {
        s->st.hash += hash_kv(key, is);
        s->st.live_bytes += cost;
    }
}

static int put_row(struct store *s, struct store_bytes key, const struct kv_row *was,
                   const struct kv_row *is)
{
    account_row(s, key, was, is);
    return write_row(&s->conn, key, was, is);
}

int kv_count_event(struct store *s, struct txn *t, struct store_bytes key)
{
    s->st.hist_total += KV_ROW_COST + (int64_t)key.len;
    t->key_bytes += (int64_t)key.len;
    allowance_spend(s, KV_ROW_COST + 2 * (int64_t)key.len);
    if (t->key_events >= STORE_KV_ROWS_MAX || t->key_bytes > STORE_KV_BYTES_MAX)
        return QE_2BIG;
    return allowance_check(s, t, 0);
}

static int write_event(struct store *s, struct txn *t, struct store_bytes key,
                       const struct kv_row *was, const struct kv_row *is)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_KV_LOG_INSERT);

    invariant(t->key_events++ < INT64_C(1) << STORE_SUB_BITS);
    assert(t->takes_rev);
    bind_i(q, 1, is->id);
    bind_b(q, 2, key.data, key.len);
    bind_i(q, 3, is->seq);
    bind_i(q, 4, is->lease);
    bind_row(q, 5, was);
    return conn_run(&s->conn, q);
}

int kv_note(struct store *s, struct txn *t, struct store_bytes key, const struct kv_row *was,
            int64_t seq, int64_t lease)
{
    const struct kv_row is = kv_row_after(was, seq_of(t->rev, t->key_events), seq, lease);
    const int err = write_event(s, t, key, was, &is);

    return err ? err : put_row(s, key, was, &is);
}

void kv_count_deletion(struct store *s, struct txn *t, struct store_bytes key,
                       const struct kv_row *was)
{
    invariant(t->key_events++ < INT64_C(1) << STORE_SUB_BITS);
    account_row(s, key, was, &(struct kv_row){0});
}

int kv_note_deletions(struct store *s, const struct txn *t, int64_t n, struct store_bytes first,
                      struct store_bytes last)
{
    static const enum stmt steps[] = {STMT_KV_LOG_FILL, STMT_KV_GONE_FILL, STMT_KV_DELETE_BETWEEN};
    int err = 0;

    for (size_t i = 0; !err && i < sizeof steps / sizeof *steps; i++) {
        sqlite3_stmt *q = conn_stmt(&s->conn, steps[i]);

        bind_b(q, 1, first.data, first.len);
        bind_b(q, 2, last.data, last.len);
        if (steps[i] == STMT_KV_GONE_FILL)
            bind_i(q, 3, seq_of(t->rev, t->key_events - n - 1));
        err = conn_run(&s->conn, q);
        if (!err && sqlite3_changes(s->conn.db) != n)
            err = QE_CORRUPT;
    }
    if (!err && sqlite3_last_insert_rowid(s->conn.db) != seq_of(t->rev, t->key_events - 1))
        err = QE_CORRUPT;
    return err;
}

int kv_refresh(struct store *s, struct store_bytes key, const struct kv_row *was, int64_t seq)
{
    struct kv_row is = *was;

    is.seq = seq;
    return seq == was->seq ? 0 : put_row(s, key, was, &is);
}

int kv_sum(struct conn *c, uint64_t *hash, int64_t *live_bytes)
{
    sqlite3_stmt *q;
    bool found;
    int err;

    if (c->level < STORE_KEYS_LEVEL)
        return 0;
    q = conn_stmt(c, STMT_KV_FROM);
    bind_b(q, 1, "", 0);
    while (!(err = conn_row(c, q, &found)) && found) {
        const struct store_bytes key = col_b(q, 0);
        const struct kv_row row = kv_row_at(q, 1);

        if (row.seq) {
            *hash += hash_kv(key, &row);
            *live_bytes += KV_ROW_COST + (int64_t)key.len;
        }
    }
    return err;
}

/* The row of a deleted key goes with the event that deleted it. */
int kv_prune(struct store *s, bool *done)
{
    const enum stmt steps[] = {
        s->st.level >= STORE_KEYS_2_LEVEL ? STMT_KV_GONE_PRUNE : STMT_KV_PRUNE, STMT_KV_LOG_PRUNE};
    int err = 0;

    *done = true;
    for (size_t i = 0; !err && s->st.kv_from && i < sizeof steps / sizeof *steps; i++) {
        sqlite3_stmt *q = conn_stmt(&s->conn, steps[i]);

        bind_i(q, 1, seq_of(s->st.compact_to + 1, 0));
        bind_i(q, 2, PRUNE_ROWS);
        err = conn_run(&s->conn, q);
        *done = sqlite3_changes(s->conn.db) < PRUNE_ROWS;
    }
    return err;
}

/* ---- On and off ---- */

struct filling {
    struct store *s;
    struct kv_locator locator;
};

/* A key begins with the numbers of its file, and without an event. */
static int add_file(void *data, const struct node *n)
{
    struct filling *f = data;
    struct kv_row row = {n->seq, n->seq, n->create_rev, n->version, 0};
    int err = n->live ? kv_locate(&f->locator, n->ino) : QE_NOENT;

    if (err)
        return err == QE_NOENT ? 0 : err;
    err = kv_lease_number(&f->s->conn, n->lease, &row.lease);
    if (!err)
        err = quota_check(f->s, KV_ROW_COST + (int64_t)f->locator.key.len);
    return err ? err : put_row(f->s, kv_bytes(&f->locator.key), &(struct kv_row){0}, &row);
}

static int fill(struct store *s)
{
    struct filling f = {.s = s, .locator.conn = &s->conn};
    int err = nodes_each(s, add_file, &f);

    kv_locator_fini(&f.locator);
    return err;
}

static int empty(struct store *s)
{
    uint64_t hash = 0;
    int64_t bytes = 0;
    int err = kv_sum(&s->conn, &hash, &bytes);

    s->st.hash -= hash;
    s->st.live_bytes -= bytes;
    if (!err && s->st.level >= STORE_KEYS_2_LEVEL)
        err = conn_exec(&s->conn, "DELETE FROM kv_gone");
    return err ? err : conn_exec(&s->conn, "DELETE FROM kv; DELETE FROM kv_log");
}

int op_keys(struct store *s, struct txn *t, const struct store_op *op, uint64_t *ino)
{
    const bool on = op->flags == 1;
    int err;

    (void)ino;
    if (s->st.level < STORE_KEYS_LEVEL)
        return QE_NOTSUP;
    if (op->flags > 1)
        return QE_INVAL;
    if (on == (s->st.kv_from != 0))
        return 0;
    err = on ? fill(s) : empty(s);
    if (err)
        return err;
    s->st.kv_from = on ? t->rev : 0;
    t->takes_rev = true;
    return 0;
}
