/* The keys follow a command that knows only files.
 *
 * The files that matter are those that the command changed, and all below a directory that it
 * renamed. Each has a key before the command, or none, and one after it, or none. For each of these
 * keys, in byte order, the two sides say whether it has an event. */
#include <assert.h>
#include <stdlib.h>

#include "store/kv.h"

struct inos {
    uint64_t *list; /* owned */
    size_t n, cap;
};

struct side {               /* a file had a key, or has it */
    struct store_bytes key; /* `data` is an offset into `keys` until all sides are known */
    uint64_t ino;
    bool after;
};

struct follow {
    struct store *s;
    struct txn *t;
    bool may_refuse;
    struct inos files, renamed_dirs;
    struct side *sides; /* owned */
    size_t n_sides, cap_sides;
    struct buf keys;
};

/* ---- The files ---- */

static int inos_add(struct inos *inos, uint64_t ino)
{
    int err = ARRAY_RESERVE(inos->list, inos->cap, inos->n + 1);

    if (!err)
        inos->list[inos->n++] = ino;
    return err;
}

static void inos_make_set(struct inos *inos)
{
    size_t n = 0;

    if (inos->n > 1)
        qsort(inos->list, inos->n, sizeof *inos->list, ino_compare);
    for (size_t i = 0; i < inos->n; i++)
        if (n == 0 || inos->list[n - 1] != inos->list[i])
            inos->list[n++] = inos->list[i];
    inos->n = n;
}

/* The first `n_renamed` directories are a set, and each of them is listed anyway. */
static int list_dir(struct follow *f, uint64_t dir, size_t n_renamed)
{
    sqlite3_stmt *q = conn_stmt(&f->s->conn, STMT_LIST_NOW);
    bool found;
    int err = 0;

    bind_u(q, 1, dir);
    bind_b(q, 2, "", 0);
    while (!err && !(err = conn_row(&f->s->conn, q, &found)) && found) {
        const uint64_t ino = col_u(q, 1);

        if (store_ino_kind(ino) == STORE_FILE)
            err = inos_add(&f->files, ino);
        else if (store_ino_kind(ino) == STORE_DIR &&
                 !bsearch(&ino, f->renamed_dirs.list, n_renamed, sizeof ino, ino_compare))
            err = inos_add(&f->renamed_dirs, ino);
    }
    conn_reset(q);
    return err;
}

static int find_files(struct follow *f, size_t first)
{
    const struct changes *changes = &f->s->changes;
    int err = 0;

    for (size_t i = first; !err && i < changes->n; i++) {
        const struct store_change *c = &changes->list[i];

        if (store_ino_kind(c->ino) == STORE_FILE)
            err = inos_add(&f->files, c->ino);
        else if (store_ino_kind(c->ino) == STORE_DIR && c->op == STORE_EV_RENAME)
            err = inos_add(&f->renamed_dirs, c->ino);
    }
    inos_make_set(&f->renamed_dirs);
    for (size_t i = 0, n_renamed = f->renamed_dirs.n; !err && i < f->renamed_dirs.n; i++)
        err = list_dir(f, f->renamed_dirs.list[i], n_renamed);
    inos_make_set(&f->files);
    return err;
}

/* ---- Their keys ---- */

static int add_side(struct follow *f, struct kv_locator *locator, uint64_t ino)
{
    int err = kv_locate(locator, ino);

    if (err)
        return err == QE_NOENT ? 0 : err;
    /* A key has two sides at most. This bounds the memory before any event is counted. */
    if (f->may_refuse && (f->n_sides >= 2 * (size_t)STORE_KV_ROWS_MAX ||
                          f->keys.len > 2 * (size_t)STORE_KV_BYTES_MAX))
        return QE_XDEV;
    err = ARRAY_RESERVE(f->sides, f->cap_sides, f->n_sides + 1);
    if (err)
        return err;
    f->sides[f->n_sides++] = (struct side){
        {(const void *)(uintptr_t)f->keys.len, locator->key.len}, ino, locator->before == 0};
    return buf_append(&f->keys, locator->key.data, locator->key.len);
}

static int by_key(const void *a, const void *b)
{
    const struct side *x = a, *y = b;
    const int order = store_bytes_compare(x->key, y->key);

    return order ? order : x->after - y->after;
}

static int find_sides(struct follow *f)
{
    struct kv_locator before = {.conn = &f->s->conn, .before = f->t->rev};
    struct kv_locator after = {.conn = &f->s->conn};
    int err = 0;

    for (size_t i = 0; !err && i < f->files.n; i++) {
        err = add_side(f, &before, f->files.list[i]);
        if (!err)
            err = add_side(f, &after, f->files.list[i]);
    }
    kv_locator_fini(&before);
    kv_locator_fini(&after);
    for (size_t i = 0; !err && i < f->n_sides; i++)
        f->sides[i].key.data = f->keys.data + (uintptr_t)f->sides[i].key.data;
    if (!err && f->n_sides > 1)
        qsort(f->sides, f->n_sides, sizeof *f->sides, by_key);
    return err;
}

/* ---- What has come of them ---- */

/* `had`, `has`: the file of the key before and after the command; 0: none. */
static int follow_key(struct follow *f, struct store_bytes key, uint64_t had, uint64_t has)
{
    struct conn *conn = &f->s->conn;
    struct content_at where = {0};
    struct store_attr attr = {0};
    struct kv_row was;
    int64_t lease = 0;
    int err = kv_get(conn, key, &was);

    if (!err && has)
        err = attr_at(conn, STORE_HEAD, has, &attr, &where);
    if (!err)
        err = kv_lease_number(conn, attr.lease, &lease);
    if (!err && (had != 0) != (was.seq != 0))
        err = QE_CORRUPT;
    if (err)
        return err;
    if (had == has && rev_of(where.vseq) < f->t->rev && lease == was.lease)
        return kv_refresh(f->s, key, &was, where.seq);
    if (kv_count_event(f->s, f->t, key) && f->may_refuse)
        return QE_XDEV;
    return kv_note(f->s, f->t, key, &was, where.seq, lease);
}

static int follow_keys(struct follow *f)
{
    int err = 0;

    for (const struct side *side = f->sides; !err && f->n_sides && side < f->sides + f->n_sides;) {
        const struct store_bytes key = side->key;
        uint64_t ino[2] = {0, 0};

        for (; side < f->sides + f->n_sides && !store_bytes_compare(side->key, key); side++)
            ino[side->after] = side->ino;
        err = follow_key(f, key, ino[0], ino[1]);
    }
    return err;
}

/* The last row of a revision in ver says how much history there is up to that revision. */
static int update_history(struct store *s, const struct txn *t)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_VER_SET_HIST);

    assert(t->sub > 0);
    bind_i(q, 1, seq_of(t->rev, t->sub - 1));
    bind_i(q, 2, s->st.hist_total);
    return conn_run(&s->conn, q);
}

int kv_follow(struct store *s, struct txn *t, size_t first, bool may_refuse)
{
    struct follow f = {.s = s, .t = t, .may_refuse = may_refuse};
    int err;

    if (!s->st.kv_from || first == s->changes.n)
        return 0;
    err = find_files(&f, first);
    if (!err)
        err = find_sides(&f);
    if (!err)
        err = follow_keys(&f);
    if (!err && t->key_events)
        err = update_history(s, t);
    free(f.files.list);
    free(f.renamed_dirs.list);
    free(f.sides);
    buf_fini(&f.keys);
    return err;
}
