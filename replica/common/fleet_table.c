#include "replica/common/fleet_table.h"

#include <stdlib.h>
#include <string.h>

void fleet_table_init(struct fleet_table *t)
{
    pthread_mutex_init(&t->lock, NULL);
}

void fleet_table_fini(struct fleet_table *t)
{
    pthread_mutex_destroy(&t->lock);
    free(t->rows);
}

/* Where the row of that id is, or would be. Under the lock. */
static bool find(const struct fleet_table *t, uint32_t id, size_t *at)
{
    size_t i;

    ARRAY_SEARCH(i, t->n, t->rows[i].id < id);
    *at = i;
    return i < t->n && t->rows[i].id == id;
}

struct loading {
    struct store_fleet_row *rows;
    size_t n, cap;
    int err;
};

static bool load_row(void *data, const struct store_fleet_row *row)
{
    struct loading *l = data;

    l->err = ARRAY_RESERVE(l->rows, l->cap, l->n + 1);
    if (!l->err)
        l->rows[l->n++] = *row;
    return !l->err;
}

static void skip_member(void *data, const struct store_member *m)
{
    (void)data, (void)m;
}

int fleet_table_load(struct fleet_table *t, struct store_reader *reader)
{
    struct loading l = {.err = 0};
    int64_t next = 1;
    int err = store_members(reader, &next, skip_member, NULL);

    if (!err)
        err = store_fleet(reader, load_row, &l);
    if (err || l.err) {
        free(l.rows);
        return err ? err : l.err;
    }
    pthread_mutex_lock(&t->lock);
    free(t->rows);
    t->rows = l.rows;
    t->n = l.n;
    t->cap = l.cap;
    t->next = next;
    atomic_store(&t->count, (unsigned)t->n);
    pthread_mutex_unlock(&t->lock);
    return 0;
}

/* Ids come in the order in which they were given out, so no lower one is missing. */
int fleet_table_update(struct fleet_table *t, struct store_reader *reader, uint32_t id)
{
    struct store_fleet_row row;
    const int looked = store_fleet_get(reader, id, &row);
    int err = looked == QE_NOENT ? 0 : looked;
    size_t at;
    bool had;

    pthread_mutex_lock(&t->lock);
    had = find(t, id, &at);
    if (looked == QE_NOENT && had)
        memmove(t->rows + at, t->rows + at + 1, (--t->n - at) * sizeof row);
    if (looked == 0 && !had && !(err = ARRAY_RESERVE(t->rows, t->cap, t->n + 1))) {
        memmove(t->rows + at + 1, t->rows + at, (t->n++ - at) * sizeof row);
        t->rows[at] = row;
    }
    if (!err && id >= t->next)
        t->next = (int64_t)id + 1;
    atomic_store(&t->count, (unsigned)t->n);
    pthread_mutex_unlock(&t->lock);
    return err;
}

bool fleet_table_get(struct fleet_table *t, uint32_t id, struct store_fleet_row *out)
{
    size_t at;
    bool found;

    pthread_mutex_lock(&t->lock);
    found = find(t, id, &at);
    if (found)
        *out = t->rows[at];
    pthread_mutex_unlock(&t->lock);
    return found;
}

bool fleet_table_removed(struct fleet_table *t, uint32_t id)
{
    size_t at;
    bool removed;

    pthread_mutex_lock(&t->lock);
    removed = id < t->next && !find(t, id, &at);
    pthread_mutex_unlock(&t->lock);
    return removed;
}

bool fleet_table_has_key(struct fleet_table *t, const uint8_t key[STORE_KEY_SIZE])
{
    bool found = false;

    pthread_mutex_lock(&t->lock);
    for (size_t i = 0; i < t->n && !found; i++)
        found = !memcmp(t->rows[i].key, key, STORE_KEY_SIZE);
    pthread_mutex_unlock(&t->lock);
    return found;
}

struct store_fleet_row *fleet_table_copy(struct fleet_table *t, size_t *n)
{
    struct store_fleet_row *rows;

    pthread_mutex_lock(&t->lock);
    *n = t->n;
    rows = malloc((t->n + 1) * sizeof *rows);
    if (rows && t->n)
        memcpy(rows, t->rows, t->n * sizeof *rows);
    pthread_mutex_unlock(&t->lock);
    return rows;
}
