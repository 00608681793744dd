/* The state hash, computed anew from the rows. */
#include <string.h>

#include "store/state/keys/kv.h"
#include "store/state/lock.h"

static int sum_node(void *data, const struct node *n)
{
    uint64_t *sum = data;

    if (n->live)
        *sum += hash_node(n);
    return 0;
}

int verify_sum_tree(struct store *s, uint64_t *out)
{
    *out = 0;
    return nodes_each(s, sum_node, out);
}

static void sum_sessions(const struct store *s, uint64_t *sum)
{
    for (size_t i = 0; i < s->sessions.n; i++) {
        const struct session *ss = &s->sessions.list[i];

        if (ss->ended) /* in the batch under way */
            continue;
        *sum += hash_session(ss);
        for (size_t r = 0; r < ss->n_results; r++)
            *sum += hash_result(ss->id, &ss->results[r]);
    }
}

static int sum_settings(struct store *s, uint64_t *sum)
{
    size_t n;
    const struct store_setting_def *defs = store_setting_defs(&n);
    uint64_t name;
    int err = setting_hash_name(&s->conn, &name);

    *sum += name;
    for (size_t i = 0; !err && i < n; i++) {
        struct buf value = {0};

        err = setting_get(&s->conn, defs[i].name, &value);
        if (!err)
            *sum += hash_setting(defs[i].name, buf_cstr(&value));
        buf_fini(&value);
    }
    return err == QE_NOENT ? QE_CORRUPT : err;
}

static void sum_member(void *data, const struct store_member *m)
{
    uint64_t *sum = data;

    *sum += hash_member(m);
}

static void sum_invitation(void *data, const struct invitation_row *i)
{
    uint64_t *sum = data;

    *sum += hash_invitation(i);
}

static bool sum_reader(void *data, const struct store_fleet_row *row)
{
    uint64_t *sum = data;

    *sum += hash_reader(row);
    return true;
}

static int sum_stages(struct store *s, uint64_t *sum)
{
    int err = 0;

    for (size_t i = 0; !err && i < s->sessions.n; i++) {
        sqlite3_stmt *q = conn_stmt(&s->conn, STMT_STAGE_HASHES);
        bool found;

        bind_u(q, 1, s->sessions.list[i].id);
        while (!(err = conn_row(&s->conn, q, &found)) && found)
            *sum += hash_stage(col_u(q, 0), col_u(q, 2), col_i(q, 1), col_u(q, 3));
    }
    return err;
}

static bool sum_bookmark(void *data, const struct store_bookmark *b)
{
    uint64_t *sum = data;

    *sum += hash_bookmark((struct store_bytes){b->name, strlen(b->name)}, b);
    return true;
}

static bool sum_lease(void *data, const struct store_lease *l)
{
    uint64_t *sum = data;

    *sum += hash_lease(l);
    return true;
}

static int sum_locks(struct store *s, uint64_t *sum)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_LOCK_ALL);
    bool found;
    int err;

    while (!(err = conn_row(&s->conn, q, &found)) && found) {
        const struct lock_thing th = {.class = (enum store_lock_class)col_i(q, 13),
                                      .ino = col_u(q, 14),
                                      .name = col_b(q, 15)};
        struct lock_row r;

        err = lock_row_read(q, &r);
        if (err)
            break;
        *sum += hash_lock(&th, &r);
    }
    conn_reset(q);
    return err;
}

int verify_sum_others(struct store *s, uint64_t *out)
{
    uint64_t sum = 0;
    int64_t key_bytes = 0;
    int err = sum_settings(s, &sum);

    if (!err)
        err = members_each(&s->conn, sum_member, &sum);
    if (!err)
        err = invitations_each(&s->conn, sum_invitation, &sum);
    if (!err)
        err = fleet_each(&s->conn, sum_reader, &sum);
    if (!err)
        err = sum_stages(s, &sum);
    if (!err)
        err = bookmarks_each(&s->conn, sum_bookmark, &sum);
    if (!err)
        err = leases_each(&s->conn, "", sum_lease, &sum);
    if (!err)
        err = sum_locks(s, &sum);
    if (!err)
        err = kv_sum(&s->conn, &sum, &key_bytes);
    if (err)
        return err;
    sum_sessions(s, &sum);
    *out = sum;
    return 0;
}
