/* The keys: table kv has exactly the keys of the files, and the events that clients can still read
 * lead to its rows. */
#include <inttypes.h>
#include <stdio.h>

#include "store/disk/check.h"
#include "store/state/keys/kv.h"

struct counting {
    struct check *k;
    struct kv_locator locator;
    int64_t n_keys;
};

static int check_file(void *data, const struct node *n)
{
    struct counting *c = data;
    struct kv_row row;
    int64_t lease;
    int err = n->live ? kv_locate(&c->locator, n->ino) : QE_NOENT;

    if (err)
        return err == QE_NOENT ? 0 : err;
    c->n_keys++;
    err = kv_get(c->locator.conn, kv_bytes(&c->locator.key), &row);
    if (!err)
        err = kv_lease_number(c->locator.conn, n->lease, &lease);
    if (!err && (row.seq != n->seq || row.lease != lease))
        check_damage(c->k, "the etcd key of inode %" PRIu64 " is missing or outdated", n->ino);
    return err;
}

static int check_files(struct check *k)
{
    struct counting c = {.k = k, .locator.conn = &k->s->conn};
    int64_t rows = 0;
    int err = k->s->st.kv_from ? nodes_each(k->s, check_file, &c) : 0;

    kv_locator_fini(&c.locator);
    if (!err)
        err = conn_pragma(&k->s->conn, "SELECT count(*) FROM kv WHERE seq <> 0", &rows);
    if (!err && rows != c.n_keys)
        check_damage(k, "%" PRId64 " files have an etcd key, but %" PRId64 " keys are recorded",
                     c.n_keys, rows);
    return err;
}

/* Whether the event of `row` makes it, and both of its values are there. `row` becomes the one
 * before. */
static int undo(struct check *k, struct store_bytes key, struct kv_row *row, bool *fits)
{
    struct conn *c = &k->s->conn;
    sqlite3_stmt *q = conn_stmt(c, STMT_KV_LOG_FROM);
    struct kv_row was, made;
    struct store_attr file;
    int err;

    bind_i(q, 1, row->id);
    err = conn_row(c, q, fits);
    if (err || !*fits)
        return err;
    was = kv_row_at(q, 4);
    made = kv_row_after(&was, col_i(q, 0), col_i(q, 2), col_i(q, 3));
    *fits = !store_bytes_compare(col_b(q, 1), key) && was.id < row->id && made.id == row->id &&
            made.create_rev == row->create_rev && made.version == row->version &&
            made.lease == row->lease && !made.seq == !row->seq;
    conn_reset(q);
    if (made.seq)
        err = kv_file(c, made.seq, &file);
    if (!err && was.seq)
        err = kv_file(c, was.seq, &file);
    *fits = *fits && !err;
    *row = was;
    return err == QE_CORRUPT ? 0 : err;
}

/* Follows each row of a table back to `first`, and counts the events on the way. */
static int check_rows(struct check *k, enum stmt table, int64_t first, int64_t *n_events)
{
    struct conn *c = &k->s->conn;
    sqlite3_stmt *q = conn_stmt(c, table);
    bool found;
    int err = 0;

    bind_b(q, 1, "", 0);
    while (!err && !(err = conn_row(c, q, &found)) && found) {
        struct kv_row row = kv_row_at(q, 1);
        const int64_t rev = rev_of(row.id);
        bool fits = rev <= k->s->st.rev;

        for (; !err && fits && row.id >= first; ++*n_events)
            err = undo(k, col_b(q, 0), &row, &fits);
        if (!err && !fits)
            check_damage(
                k, "the history of an etcd key of revision %" PRId64 " does not match that key",
                rev);
    }
    conn_reset(q);
    return err;
}

static int check_gone(struct check *k, int64_t first, int64_t *n_events)
{
    int64_t misplaced = 0;
    int err = conn_pragma(
        &k->s->conn, "SELECT count(*) FROM kv WHERE seq = 0 OR key IN (SELECT key FROM kv_gone)",
        &misplaced);

    if (!err && misplaced)
        check_damage(k, "%" PRId64 " keys are recorded as live and as deleted", misplaced);
    return err ? err : check_rows(k, STMT_KV_GONE_FROM, first, n_events);
}

/* `first`: the position of the oldest event that has to be there. */
static int check_events(struct check *k, int64_t first)
{
    struct conn *c = &k->s->conn;
    int64_t n_events = 0, rows = 0;
    char sql[80];
    int err = check_rows(k, STMT_KV_FROM, first, &n_events);

    if (!err && c->level >= STORE_KEYS_2_LEVEL)
        err = check_gone(k, first, &n_events);
    snprintf(sql, sizeof sql, "SELECT count(*) FROM kv_log WHERE id >= %" PRId64, first);
    if (!err)
        err = conn_pragma(c, sql, &rows);
    if (!err && rows != n_events)
        check_damage(k, "etcd keys have %" PRId64 " events, but %" PRId64 " are recorded", n_events,
                     rows);
    return err;
}

int check_keys(struct check *k)
{
    const struct state *st = &k->s->st;
    const int64_t floor = kv_floor(st->kv_from, st->compacted, 0);
    int err;

    if (st->level < STORE_KEYS_LEVEL)
        return 0;
    err = kv_sum(&k->s->conn, &k->found.hash, &k->found.live_bytes);
    if (err || k->n_damaged) /* the paths of a damaged tree mean nothing */
        return err;
    err = check_files(k);
    return err ? err : check_events(k, seq_of(floor, 0));
}
