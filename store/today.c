/* Today's permissions, as a limit on what history shows. */
#include "store/kv.h"
#include "store/reader.h"

enum { DEPTH_MAX = STORE_KV_KEY_MAX / 2 + 2 }; /* directories above an inode */

struct last_state {
    struct store_attr attr;
    int64_t deletion; /* the seq of the row that deleted it; 0: it exists */
};

static int last_state(struct conn *c, struct store_today *t, uint64_t ino, struct last_state *out)
{
    struct content_at where;
    int err = attr_at(c, STORE_HEAD, ino, &out->attr, &where);

    t->rows++;
    out->deletion = 0;
    if (err != QE_NOENT)
        return err;
    err = version_by(c, ino, INT64_MAX, &out->deletion);
    if (err || !out->deletion)
        return err ? err : QE_STALE;
    return kv_file(c, out->deletion, &out->attr);
}

/* The inode that has the name of a deleted one, or that had it last. QE_NOENT: there is none. */
static int find_heir(struct conn *c, int64_t deletion, uint64_t *heir)
{
    sqlite3_stmt *q = conn_stmt(c, STMT_VER_HEIR);
    int err;

    bind_i(q, 1, deletion);
    bind_i(q, 2, rev_of(deletion));
    err = conn_get(c, q, QE_STALE);
    if (err)
        return err;
    *heir = col_u(q, 0);
    conn_reset(q);
    return *heir ? 0 : QE_NOENT;
}

static int check_inode(struct conn *c, struct store_today *t, uint64_t ino, unsigned want,
                       uint64_t *parent)
{
    struct last_state last;
    uint64_t heir = 0;
    int err = last_state(c, t, ino, &last);

    if (err)
        return err;
    *parent = last.attr.parent;
    if (!kv_allows(&t->user, &last.attr, want))
        return QE_ACCES;
    if (!last.deletion)
        return 0;
    err = find_heir(c, last.deletion, &heir);
    if (err || heir == ino)
        return err == QE_NOENT ? 0 : err;
    err = last_state(c, t, heir, &last);
    if (store_ino_kind(heir) != STORE_DIR && want & KV_SEARCH)
        want = KV_READ; /* a file cannot be searched */
    return err || kv_allows(&t->user, &last.attr, want) ? err : QE_ACCES;
}

static int check_way(struct conn *c, struct store_today *t, uint64_t dir)
{
    unsigned want = t->listed_from ? KV_READ | KV_SEARCH : KV_SEARCH;

    for (int depth = 0; depth < DEPTH_MAX; depth++) {
        uint64_t above = 0;
        int err;

        if (dir == t->open_dir || dir == t->shut_dir)
            return dir == t->open_dir ? 0 : QE_ACCES;
        err = check_inode(c, t, dir, want, &above);
        if (err || dir == STORE_ROOT_INO)
            return err;
        if (dir == t->listed_from)
            want = KV_SEARCH;
        dir = above;
    }
    return QE_NAMETOOLONG;
}

int today_allows(struct conn *c, struct store_today *t, uint64_t ino, unsigned want)
{
    uint64_t parent = 0;
    int err;

    if (t->user.uid == 0)
        return 0;
    err = check_inode(c, t, ino, want, &parent);
    if (err || ino == STORE_ROOT_INO)
        return err;
    err = check_way(c, t, parent);
    if (!err)
        t->open_dir = parent;
    else if (err == QE_ACCES)
        t->shut_dir = parent;
    return err;
}

int store_today_allows(struct store_reader *r, struct store_today *t, uint64_t ino, unsigned want)
{
    int err;

    if (t->user.uid == 0)
        return 0;
    err = reader_open(r);
    if (err)
        return err;
    err = today_allows(&r->conn, t, ino, want);
    reader_close_at(r);
    return err;
}
