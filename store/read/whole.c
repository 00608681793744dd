/* A directory with all that its entries have, for archives. The newest revision comes from one
 * statement. Of an older one each entry is looked up in the history. */
#include "store/db/reader.h"

enum { COL_NLINK = 14, COL_NAME, COL_VALUE, COL_XATTR }; /* after ATTR_COLUMNS */

struct whole {
    struct conn *c;
    int64_t asked, at;          /* the revision; the same, or STORE_HEAD where it is the newest */
    struct buf content, xattrs; /* of the present entry, where no row holds them */
    store_whole_cb cb;
    void *data;
    int err;
};

static struct store_bytes bytes_of(const struct buf *b)
{
    return (struct store_bytes){b->data, b->len};
}

bool store_xattr_next(struct store_bytes xattrs, size_t *pos, struct store_xattr *out)
{
    return xattrs.len && xattr_next(xattrs, pos, out);
}

/* ---- The newest revision ---- */

/* Tells of the entry that the row has. */
static int tell_row(struct whole *w, sqlite3_stmt *q, bool *more)
{
    const struct content_at where = where_from_row(q);
    struct store_whole e = {.name = col_b(q, COL_NAME), .xattrs = col_b(q, COL_XATTR)};
    int err = 0;

    attr_from_row(q, &e.attr);
    e.attr.nlink = (uint32_t)col_i(q, COL_NLINK);
    if (store_ino_kind(e.attr.ino) == STORE_DIR && w->asked != STORE_HEAD) {
        struct content_at none;

        err = attr_at(w->c, w->asked, e.attr.ino, &e.attr, &none); /* without times that are not kept: the same later on */
    } else if (where.size > STORE_INLINE_MAX) {
        buf_clear(&w->content);
        err = content_of(w->c, &where, &w->content);
        e.content = bytes_of(&w->content);
    } else if (where.size) {
        e.content = col_b(q, COL_VALUE);
        err = content_check(w->c, &where, e.content);
    }
    if (!err)
        *more = w->cb(w->data, &e);
    return err;
}

static int list_now(struct whole *w, uint64_t dir, struct store_bytes after)
{
    sqlite3_stmt *q = conn_stmt(w->c, STMT_LIST_WHOLE);
    bool found, more = true;
    int err = 0;

    bind_u(q, 1, dir);
    bind_b(q, 2, after.data, after.len);
    while (!err && more && !(err = conn_row(w->c, q, &found)) && found)
        err = tell_row(w, q, &more);
    conn_reset(q);
    return err;
}

/* ---- One by one ---- */

static bool tell_one(void *data, const void *name, size_t len, uint64_t ino)
{
    struct whole *w = data;
    struct store_whole e = {.name = {name, len}};
    struct content_at where;

    buf_clear(&w->content);
    buf_clear(&w->xattrs);
    w->err = attr_at(w->c, store_ino_kind(ino) == STORE_DIR ? w->asked : w->at, ino, &e.attr, &where);
    if (!w->err && store_ino_kind(ino) != STORE_DIR)
        w->err = content_of(w->c, &where, &w->content);
    if (!w->err)
        w->err = xattrs_of(w->c, &where, &w->xattrs);
    e.content = bytes_of(&w->content);
    e.xattrs = bytes_of(&w->xattrs);
    return !w->err && w->cb(w->data, &e);
}

int store_whole(struct store_reader *r, int64_t at, uint64_t ino, store_whole_cb cb, void *data)
{
    struct whole w = {.c = &r->conn, .asked = at, .at = at, .cb = cb, .data = data};
    int err = reader_open_at(r, &w.at);

    if (err)
        return err;
    (void)tell_one(&w, NULL, 0, ino);
    reader_close_at(r);
    buf_fini(&w.content);
    buf_fini(&w.xattrs);
    return w.err;
}

int store_list_whole(struct store_reader *r, int64_t at, uint64_t dir, const void *after, size_t after_len, store_whole_cb cb, void *data)
{
    struct whole w = {.c = &r->conn, .asked = at, .at = at, .cb = cb, .data = data};
    struct content_at where;
    struct store_attr attr;
    int err = reader_open_at(r, &w.at);

    if (err)
        return err;
    err = attr_at(w.c, w.at, dir, &attr, &where);
    if (!err && store_ino_kind(dir) != STORE_DIR)
        err = QE_NOTDIR;
    if (!err && w.at == STORE_HEAD)
        err = list_now(&w, dir, (struct store_bytes){after, after_len});
    else if (!err)
        err = store_list(r, at, dir, after, after_len, tell_one, &w);
    reader_close_at(r);
    buf_fini(&w.content);
    buf_fini(&w.xattrs);
    return err ? err : w.err;
}
