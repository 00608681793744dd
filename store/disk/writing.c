#include <assert.h>
#include <sys/param.h>

#include "store/base/clock.h"
#include "store/internal.h"

bool store_keeps_writing(const struct store *s)
{
    return s->st.level >= STORE_WRITING_LEVEL;
}

static sqlite3_stmt *statement_for(struct store *s, enum stmt id, const struct store_writing *w)
{
    sqlite3_stmt *q;

    assert(store_keeps_writing(s) && !sqlite3_get_autocommit(s->conn.db));
    q = conn_stmt(&s->conn, id);
    bind_i(q, 1, (int64_t)w->ino);
    bind_i(q, 2, w->first);
    return q;
}

int store_writing_put(struct store *s, const struct store_writing *w)
{
    sqlite3_stmt *q = statement_for(s, STMT_WRITING_PUT, w);

    bind_i(q, 3, (int64_t)w->session);
    bind_i(q, 4, w->content);
    bind_i(q, 5, w->last);
    bind_i(q, 6, w->done);
    bind_i(q, 7, s->st.time - (clock_boottime_ns() - w->began_ns));
    bind_i(q, 8, w->origin_kind);
    bind_i(q, 9, (int64_t)w->origin_size);
    return conn_run(&s->conn, q);
}

int store_writing_remove(struct store *s, const struct store_writing *w)
{
    return conn_run(&s->conn, statement_for(s, STMT_WRITING_DELETE, w));
}

/* The store's time stands still between entries, so a writer may seem younger than it is. */
static struct store_writing writing_from_row(const struct store *s, sqlite3_stmt *q)
{
    const int64_t age_ns = s->st.time - MAX(0, MIN(col_i(q, 6), s->st.time));

    return (struct store_writing){.ino = (uint64_t)col_i(q, 0),
                                  .first = col_i(q, 1),
                                  .session = (uint64_t)col_i(q, 2),
                                  .content = col_i(q, 3),
                                  .last = col_i(q, 4),
                                  .done = col_i(q, 5),
                                  .began_ns = (clock_boottime_ns() - age_ns) | 1,
                                  .origin_kind = (uint32_t)col_i(q, 7),
                                  .origin_size = (uint64_t)col_i(q, 8)};
}

int store_writings(struct store *s, store_writing_cb cb, void *data)
{
    sqlite3_stmt *q;
    bool found;
    int err = 0;

    if (!store_keeps_writing(s) || store_damage(s) == STORE_UNREADABLE)
        return 0;
    q = conn_stmt(&s->conn, STMT_WRITING_ALL);
    while (!err && !(err = conn_row(&s->conn, q, &found)) && found) {
        const struct store_writing w = writing_from_row(s, q);

        err = cb(data, &w);
    }
    conn_reset(q);
    if (err == QE_CORRUPT)
        store_note_damage(s, STORE_DAMAGED, s->conn.msg);
    return err;
}
