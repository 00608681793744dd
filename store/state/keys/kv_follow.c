/* The keys follow a command that knows only files.
 *
 * The files that matter are those that the command changed, and all below a directory that it
 * renamed. Each has a key before the command, or none, and one after it, or none. For each of these
 * keys, in byte order, the two sides say whether it has an event.
 *
 * From level 6 on a key also has an event when other users may read it than before. Otherwise a
 * watcher from whom it was left out would never learn of it. */
#include <assert.h>
#include <stdlib.h>

#include "store/state/keys/kv.h"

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
    struct inos regranted; /* the files below directories whose readers have changed; a set */
    struct side *sides;    /* owned */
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

struct listing {
    struct inos *dirs, *files;
    size_t n_first; /* the first so many directories are a set, and each of them is listed anyway */
    int64_t entries_left;
};

static int list_dir(struct conn *c, struct listing *l, uint64_t dir)
{
    sqlite3_stmt *q = conn_stmt(c, STMT_LIST_NOW);
    bool found;
    int err = 0;

    bind_u(q, 1, dir);
    bind_b(q, 2, "", 0);
    while (!err && !(err = conn_row(c, q, &found)) && found) {
        const uint64_t ino = col_u(q, 1);

        if (l->entries_left-- == 0)
            err = QE_2BIG;
        else if (store_ino_kind(ino) == STORE_FILE)
            err = inos_add(l->files, ino);
        else if (store_ino_kind(ino) == STORE_DIR &&
                 !bsearch(&ino, l->dirs->list, l->n_first, sizeof ino, ino_compare))
            err = inos_add(l->dirs, ino);
    }
    conn_reset(q);
    return err;
}

/* Adds all files below the directories. QE_2BIG: there are more entries than are left. */
static int list_below(struct conn *c, struct listing *l)
{
    int err = 0;

    inos_make_set(l->dirs);
    l->n_first = l->dirs->n;
    for (size_t i = 0; !err && i < l->dirs->n; i++)
        err = list_dir(c, l, l->dirs->list[i]);
    return err;
}

static int note_if_regranted(struct follow *f, uint64_t dir, struct inos *dirs)
{
    struct store_attr was, is;
    struct content_at where;
    int err = attr_at(&f->s->conn, f->t->rev - 1, dir, &was, &where);

    if (!err)
        err = attr_at(&f->s->conn, STORE_HEAD, dir, &is, &where);
    if (err)
        return err == QE_NOENT ? 0 : err;
    return kv_readers_differ(&was, &is) ? inos_add(dirs, dir) : 0;
}

/* A chmod is never refused, and must not stop all writes for long. So beyond the limit no key below
 * the directories has an event. kv_regrant.c finds such a revision for the watchers. */
static int find_regranted(struct follow *f, size_t first)
{
    const struct changes *changes = &f->s->changes;
    struct inos dirs = {0};
    struct listing l = {&dirs, &f->regranted, .entries_left = KV_REGRANTED_MAX};
    int err = 0;

    for (size_t i = first; !err && i < changes->n; i++)
        if (store_ino_kind(changes->list[i].ino) == STORE_DIR &&
            changes->list[i].op == STORE_EV_ATTRIB)
            err = note_if_regranted(f, changes->list[i].ino, &dirs);
    if (!err)
        err = list_below(&f->s->conn, &l);
    free(dirs.list);
    if (err == QE_2BIG)
        f->regranted.n = 0;
    else if (err)
        return err;
    inos_make_set(&f->regranted);
    err = 0;
    for (size_t i = 0; !err && i < f->regranted.n; i++)
        err = inos_add(&f->files, f->regranted.list[i]);
    return err;
}

static int find_files(struct follow *f, size_t first)
{
    const struct changes *changes = &f->s->changes;
    const bool is_new_level = f->s->st.level >= STORE_KEYS_2_LEVEL;
    /* A renamed file has two events. So too large a rename is refused before any key is sought. */
    struct listing l = {&f->renamed_dirs, &f->files,
                        .entries_left =
                            is_new_level && f->may_refuse ? STORE_KV_ROWS_MAX / 2 : INT64_MAX};
    int err = is_new_level ? find_regranted(f, first) : 0;

    for (size_t i = first; !err && i < changes->n; i++) {
        const struct store_change *c = &changes->list[i];

        if (store_ino_kind(c->ino) == STORE_FILE)
            err = inos_add(&f->files, c->ino);
        else if (store_ino_kind(c->ino) == STORE_DIR && c->op == STORE_EV_RENAME)
            err = inos_add(&f->renamed_dirs, c->ino);
    }
    if (!err)
        err = list_below(&f->s->conn, &l);
    inos_make_set(&f->files);
    return err == QE_2BIG ? QE_XDEV : err;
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

/* `is`: the file of a key, as it is now. `was_seq`: its row in ver before the command. */
static int has_other_readers(struct follow *f, const struct store_attr *is, int64_t was_seq,
                             bool *has)
{
    struct store_attr was;
    int err;

    *has = f->regranted.n &&
           bsearch(&is->ino, f->regranted.list, f->regranted.n, sizeof is->ino, ino_compare);
    if (*has || f->s->st.level < STORE_KEYS_2_LEVEL)
        return 0;
    err = kv_file(&f->s->conn, was_seq, &was);
    *has = !err && kv_readers_differ(&was, is);
    return err;
}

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
    if (had == has && rev_of(where.vseq) < f->t->rev && lease == was.lease) {
        bool has_event;

        err = has_other_readers(f, &attr, was.seq, &has_event);
        if (err || !has_event)
            return err ? err : kv_refresh(f->s, key, &was, where.seq);
    }
    err = kv_count_event(f->s, f->t, key);
    if (err && f->may_refuse)
        return err == QE_2BIG ? QE_XDEV : err;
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
    free(f.regranted.list);
    free(f.sides);
    buf_fini(&f.keys);
    return err;
}
