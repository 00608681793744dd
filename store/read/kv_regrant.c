/* Finds the changes of permissions that have made no events.
 *
 * A chmod or chown of a directory has an event for each key below it, unless there are too many
 * (kv_follow.c). A watcher whose rights have changed then has to list its keys anew. Only readers
 * come here, so no command of the log depends on this. */
#include <assert.h>

#include "store/state/keys/kv.h"
#include "store/db/reader.h"

enum {
    ROWS_A_DIRECTORY = 16,
    /* With so many rows, not all keys below a directory can have had an event. */
    ROWS_MAX = 2 * KV_REGRANTED_MAX,
};

struct search {
    struct store_reader *reader;
    struct store_kv_regrant found;
    int64_t *rows_left;
    store_kv_regrant_cb cb;
    void *data;
    bool lacks_event;
};

static int note_if_unchanged(void *data, const struct store_kv *kv)
{
    struct search *s = data;

    s->lacks_event = kv->mod_rev < s->found.rev;
    return s->lacks_event ? STORE_KV_STOP : 0;
}

static int check_range(struct search *s, struct store_range range)
{
    struct store_kv_view view = {.rev = s->found.rev, .rows_left = ROWS_MAX};
    int err;

    s->lacks_event = false;
    err = store_kv_range(s->reader, &view, &range, KV_TEXT(""), note_if_unchanged, s);
    *s->rows_left -= ROWS_MAX - view.rows_left;
    if (err != QE_2BIG && (err || !s->lacks_event))
        return err;
    s->found.range = range;
    return s->cb(s->data, &s->found);
}

/* All keys below a directory begin with `prefix`, but for the key of its own path. */
static int check_prefix(struct search *s, struct store_bytes prefix)
{
    struct buf end = {0};
    int err = buf_append(&end, prefix.data, prefix.len);

    while (end.len && end.data[end.len - 1] == UINT8_MAX)
        end.len--;
    if (end.len)
        end.data[end.len - 1]++;
    if (!err)
        err =
            check_range(s, (struct store_range){prefix, end.len ? kv_bytes(&end) : KV_TEXT("\0")});
    buf_fini(&end);
    if (err || prefix.len < 2 || ((const char *)prefix.data)[prefix.len - 1] != '/')
        return err;
    return check_range(s, (struct store_range){.key = {prefix.data, prefix.len - 1}});
}

static int check_keys_below(struct search *s, uint64_t dir)
{
    struct kv_locator locator = {.conn = &s->reader->conn, .before = s->found.rev + 1};
    int err = kv_locate_lowest(&locator, dir);

    *s->rows_left -= (int64_t)locator.path.len / 2;
    s->found.lowest_key = kv_bytes(&locator.key);
    if (!err && dir == STORE_ROOT_INO) {
        err = check_range(s, (struct store_range){KV_TEXT("\0"), KV_TEXT("\0")});
    } else if (!err && locator.key.len == 1) { /* the keys without a leading slash */
        err = check_range(s, (struct store_range){KV_TEXT("\0"), KV_TEXT("/")});
        if (!err)
            err = check_range(s, (struct store_range){KV_TEXT("0"), KV_TEXT("\0")});
    } else if (!err) {
        err = check_prefix(s, (struct store_bytes){locator.key.data, locator.key.len - 1});
    }
    kv_locator_fini(&locator);
    return err;
}

static int check_directory(struct search *s, uint64_t dir, int64_t rev)
{
    struct content_at where;
    int err = attr_at(&s->reader->conn, rev - 1, dir, &s->found.was, &where);

    *s->rows_left -= ROWS_A_DIRECTORY;
    s->found.rev = rev;
    if (!err)
        err = attr_at(&s->reader->conn, rev, dir, &s->found.is, &where);
    if (!err && kv_readers_differ(&s->found.was, &s->found.is))
        err = check_keys_below(s, dir);
    return err == QE_NOENT ? 0 : err;
}

int store_kv_regrants(struct store_reader *r, int64_t *position, int64_t last_rev,
                      int64_t *rows_left, store_kv_regrant_cb cb, void *data)
{
    struct search s = {.reader = r, .rows_left = rows_left, .cb = cb, .data = data};
    const int64_t end = seq_of(last_rev + 1, 0);
    sqlite3_stmt *q;
    bool found;
    int err;

    assert(r->begun && last_rev <= r->rev);
    if (r->conn.level < STORE_KEYS_2_LEVEL || *position >= end)
        return 0;
    q = conn_stmt(&r->conn, STMT_EVENTS);
    bind_i(q, 1, *position);
    while (!(err = conn_row(&r->conn, q, &found)) && found && col_i(q, 0) < end) {
        *position = col_i(q, 0);
        if ((*rows_left)-- <= 0)
            err = QE_AGAIN;
        else if (col_i(q, 1) == STORE_EV_ATTRIB && store_ino_kind(col_u(q, 2)) == STORE_DIR)
            err = check_directory(&s, col_u(q, 2), rev_of(*position));
        if (err)
            break;
    }
    conn_reset(q);
    if (!err)
        *position = end;
    return err;
}

static bool ranges_overlap(const struct store_range *a, const struct store_range *b)
{
    return store_range_has(a, b->key) || store_range_has(b, a->key);
}

static int may_reach(struct store_reader *r, const struct store_user *user, struct store_bytes key,
                     int64_t rev)
{
    struct kv_guard guard = {.conn = &r->conn, .user = user, .at = rev};

    return kv_guard_range(&guard, &(struct store_range){.key = key});
}

int store_kv_regrant_for(struct store_reader *r, const struct store_user *user,
                         const struct store_range *range, const struct store_kv_regrant *regrant)
{
    const struct store_attr *was = &regrant->was, *is = &regrant->is;
    int err;

    if (user->uid == 0 || !ranges_overlap(range, &regrant->range) ||
        (kv_allows(user, was, KV_READ) == kv_allows(user, is, KV_READ) &&
         kv_allows(user, was, KV_SEARCH) == kv_allows(user, is, KV_SEARCH)))
        return 0;
    err = may_reach(r, user, regrant->lowest_key, regrant->rev - 1);
    if (err == QE_ACCES)
        err = may_reach(r, user, regrant->lowest_key, regrant->rev);
    return err == QE_ACCES ? 0 : err ? err : QE_PERM;
}
