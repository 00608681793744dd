/* Read-only connections. Each has its own thread and its own transactions. */
#include "store/db/reader.h"

#include <stdlib.h>
#include <string.h>

enum { REMEMBERED = 256 }; /* inodes, unless a reader asks for more */

/* The database of the store as it is now. Without one `conn` is closed. */
static int open_database(struct store_reader *r)
{
    struct store *s = r->store;
    char *path;
    int err;

    pthread_mutex_lock(&s->where);
    path = strdup(s->path);
    r->generation = atomic_load(&s->generation);
    pthread_mutex_unlock(&s->where);
    err = path ? conn_open(&r->conn, path, CONN_READER, false, s->reader_cache_bytes) : QE_NOMEM;
    if (!err)
        err = conn_prepare(&r->conn, CONN_READER);
    if (err)
        conn_close(&r->conn);
    r->conn.idle = true;
    free(path);
    return err;
}

int store_reader_open(struct store *s, struct store_reader **out)
{
    struct store_reader *r = calloc(1, sizeof *r);
    int err;

    if (!r)
        return QE_NOMEM;
    r->store = s;
    err = recent_resize(&r->recent, REMEMBERED);
    if (!err)
        err = open_database(r);
    if (err) {
        recent_fini(&r->recent);
        free(r);
        return err;
    }
    *out = r;
    return 0;
}

int store_reader_remember(struct store_reader *r, size_t inodes)
{
    return recent_resize(&r->recent, inodes);
}

void store_reader_close(struct store_reader *r)
{
    if (!r)
        return;
    conn_close(&r->conn);
    recent_fini(&r->recent);
    free(r);
}

/* A copy may have been installed since the last transaction. */
static int follow(struct store_reader *r)
{
    if (r->conn.db && r->generation == atomic_load(&r->store->generation))
        return 0;
    if (r->conn.db)
        conn_close(&r->conn);
    recent_forget(&r->recent);
    return open_database(r);
}

enum store_damage store_damage(const struct store *s)
{
    return (enum store_damage)atomic_load(&s->damage);
}

void reader_tell_damage(struct store_reader *r, enum store_damage damage)
{
    if (r->generation == atomic_load(&r->store->generation) &&
        atomic_load(&r->store->damage) < (int)damage)
        atomic_store(&r->store->damage, damage);
}

static int begin(struct store_reader *r)
{
    sqlite3_stmt *q;
    int err = follow(r);

    if (err == QE_CORRUPT)
        reader_tell_damage(r, STORE_UNREADABLE);
    if (err)
        return err;
    r->conn.idle = false;
    r->note = atomic_load(&r->store->stamps.committed);
    q = conn_stmt(&r->conn, STMT_META_SPAN);
    err = conn_do(&r->conn, STMT_BEGIN_READ);
    if (!err)
        err = conn_get(&r->conn, q, QE_CORRUPT); /* the first row read fixes what is seen */
    if (err) {
        if (err == QE_CORRUPT)
            reader_tell_damage(r, STORE_UNREADABLE);
        conn_rollback(&r->conn);
        r->conn.idle = true;
        return err;
    }
    r->rev = col_i(q, 0);
    r->compacted = col_i(q, 1);
    conn_reset(q);
    return 0;
}

static void end(struct store_reader *r)
{
    if (conn_do(&r->conn, STMT_COMMIT))
        conn_rollback(&r->conn);
    if (r->conn.damaged)
        reader_tell_damage(r, STORE_DAMAGED);
    r->conn.damaged = false;
    r->conn.idle = true;
}

int store_read_begin(struct store_reader *r, int64_t *rev)
{
    int err = r->begun ? 0 : begin(r);

    if (err)
        return err;
    r->begun = true;
    if (rev)
        *rev = r->rev;
    return 0;
}

void store_read_end(struct store_reader *r)
{
    if (!r->begun)
        return;
    r->begun = false;
    end(r);
}

void reader_close_at(struct store_reader *r)
{
    if (--r->depth == 0 && !r->begun)
        end(r);
}

int reader_open_at(struct store_reader *r, int64_t *at)
{
    int err = r->begun || r->depth ? 0 : begin(r);

    if (err)
        return err;
    r->depth++;
    if (*at != STORE_HEAD && *at < r->compacted)
        err = QE_STALE;
    else if (*at != STORE_HEAD && *at < 1)
        err = QE_STALE;
    else if (*at > r->rev)
        err = QE_RANGE;
    else if (*at == r->rev)
        *at = STORE_HEAD;
    if (err)
        reader_close_at(r);
    return err;
}

int reader_open(struct store_reader *r)
{
    int64_t at = STORE_HEAD;

    return reader_open_at(r, &at);
}
