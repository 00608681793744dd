/* Invitations: who has the secret key of one may become a member of a closed cluster, or a reader.
 * Only the SHA-256 of the public key is here, so neither a backup nor a member can be used to come
 * in. */
#include <string.h>

#include "store/db/reader.h"

/* Rows that have ended stay for a day, to tell late comers why they are refused. */
#define KEPT_NS (INT64_C(86400) * 1000000000)
#define FOR_MAX_NS (INT64_C(366) * 86400 * 1000000000)

/* The columns of table invitation, in order. */
enum { INVITATION_ID, INVITATION_USES, INVITATION_ENDS, INVITATION_KIND /* from level 5 on */, INVITATION_WRITES /* 7 */ };

static int from_row(const struct conn *c, sqlite3_stmt *q, struct invitation_row *out)
{
    const struct store_bytes id = col_b(q, INVITATION_ID);
    const struct store_bytes writes = c->level >= STORE_CONFINE_LEVEL ? col_b(q, INVITATION_WRITES) : (struct store_bytes){0};

    if (id.len != STORE_KEY_SIZE || writes.len > STORE_WRITES_MAX)
        return QE_CORRUPT;
    memcpy(out->writes, writes.len ? writes.data : "", writes.len);
    out->writes[writes.len] = 0;
    memcpy(out->id, id.data, id.len);
    out->uses = col_i(q, INVITATION_USES);
    out->ends = col_i(q, INVITATION_ENDS);
    out->kind = c->level >= STORE_FLEET_LEVEL ? (unsigned)col_i(q, INVITATION_KIND) : 0;
    return 0;
}

int invitations_each(struct conn *c, invitation_cb cb, void *data)
{
    sqlite3_stmt *q;
    bool found;
    int err;

    if (c->level < 2)
        return 0;
    q = conn_stmt(c, STMT_INVITATION_ALL);
    while (!(err = conn_row(c, q, &found)) && found) {
        struct invitation_row i;

        err = from_row(c, q, &i);
        if (err) {
            conn_reset(q);
            return err;
        }
        cb(data, &i);
    }
    return err;
}

static int get(struct store *s, struct store_bytes id, struct invitation_row *out)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_INVITATION_GET);
    int err;

    bind_b(q, 1, id.data, id.len);
    err = conn_get(&s->conn, q, QE_NOENT);
    if (err)
        return err;
    err = from_row(&s->conn, q, out);
    conn_reset(q);
    return err;
}

static int set(struct store *s, const struct invitation_row *i)
{
    const bool has_kind = s->st.level >= STORE_FLEET_LEVEL;
    sqlite3_stmt *q = conn_stmt(&s->conn, *i->writes ? STMT_INVITATION_SET_7 : has_kind ? STMT_INVITATION_SET_5 : STMT_INVITATION_SET);

    s->st.hash += hash_invitation(i);
    s->members_changed = true;
    bind_b(q, 1, i->id, STORE_KEY_SIZE);
    bind_i(q, 2, i->uses);
    bind_i(q, 3, i->ends);
    if (has_kind)
        bind_i(q, 4, i->kind);
    if (*i->writes)
        bind_b(q, 5, i->writes, strlen(i->writes));
    return conn_run(&s->conn, q);
}

int invitation_use(struct store *s, struct store_bytes id, struct invitation_row *for_reader)
{
    struct invitation_row i;
    int err = get(s, id, &i);

    if (err)
        return err == QE_NOENT ? QE_PERM : err;
    if ((i.kind != 0) != (for_reader != NULL))
        return QE_PERM;
    if (i.uses == 0 || i.ends <= s->st.time)
        return QE_STALE;
    if (for_reader)
        *for_reader = i;
    s->st.hash -= hash_invitation(&i);
    i.uses--;
    return set(s, &i);
}

struct ended { /* some of those that ended long ago */
    int64_t before;
    struct invitation_row list[16];
    size_t n, all;
};

static void note_ended(void *data, const struct invitation_row *i)
{
    struct ended *e = data;

    e->all++;
    if (i->ends < e->before && e->n < sizeof e->list / sizeof *e->list)
        e->list[e->n++] = *i;
}

static int forget(struct store *s, const struct invitation_row *i)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_INVITATION_DELETE);

    s->st.hash -= hash_invitation(i);
    s->members_changed = true;
    bind_b(q, 1, i->id, STORE_KEY_SIZE);
    return conn_run(&s->conn, q);
}

/* The row that the operation asks for; QE_INVAL. */
static int parse(const struct store *s, const struct store_op *op, struct invitation_row *out)
{
    const unsigned kind = s->st.level >= STORE_FLEET_LEVEL ? op->flags : 0;
    const uint32_t uses_max = kind ? STORE_FLEET_MAX : STORE_MEMBERS_MAX;

    if (s->st.level < 2 || op->bytes.len != STORE_KEY_SIZE || (kind && !fleet_kind_ok(kind)))
        return QE_INVAL;
    if (kind & STORE_INVITE_CONFINED && (s->st.level < STORE_CONFINE_LEVEL || !confine_writes_ok(op->name)))
        return QE_INVAL;
    if (op->mode > uses_max || (op->mode && (op->rev <= 0 || op->rev > FOR_MAX_NS)))
        return QE_INVAL;
    *out = (struct invitation_row){.uses = op->mode, .ends = op->mode ? s->st.time + op->rev : 0, .kind = kind};
    memcpy(out->id, op->bytes.data, STORE_KEY_SIZE);
    if (kind & STORE_INVITE_CONFINED)
        memcpy(out->writes, op->name.data, op->name.len);
    return 0;
}

int op_invite(struct store *s, struct txn *t, const struct store_op *op, uint64_t *ino)
{
    struct ended old = {.before = s->st.time - KEPT_NS};
    struct invitation_row before, wanted;
    int err = parse(s, op, &wanted), was;

    (void)ino;
    if (err)
        return err;
    if (t->cmd->uid != 0)
        return QE_PERM;
    was = get(s, op->bytes, &before);
    if (was && (was != QE_NOENT || op->mode == 0))
        return was;
    err = invitations_each(&s->conn, note_ended, &old);
    if (!err && was == QE_NOENT && old.all - old.n >= STORE_INVITATIONS_MAX)
        return QE_NOSPC;
    if (!err && was == 0)
        err = forget(s, &before);
    for (size_t i = 0; !err && i < old.n; i++)
        if (was || memcmp(old.list[i].id, wanted.id, STORE_KEY_SIZE) != 0)
            err = forget(s, &old.list[i]);
    return err || op->mode == 0 ? err : set(s, &wanted);
}

/* ---- Reading ------------------------------------------------------------------------------------------------------------- */

struct told {
    store_invitation_cb cb;
    void *data;
    int64_t now;
};

static void tell(void *data, const struct invitation_row *row)
{
    const struct told *t = data;
    struct store_invitation i = {.uses = row->uses, .left_ns = row->ends > t->now ? row->ends - t->now : 0, .kind = row->kind};

    memcpy(i.id, row->id, STORE_KEY_SIZE);
    t->cb(t->data, &i);
}

int store_invitations(struct store_reader *r, store_invitation_cb cb, void *data)
{
    struct told t = {cb, data, 0};
    sqlite3_stmt *q;
    int err = reader_open(r);

    if (err)
        return err;
    q = conn_stmt(&r->conn, STMT_META_TIME);
    err = conn_get(&r->conn, q, QE_CORRUPT);
    if (!err) {
        t.now = col_i(q, 0);
        conn_reset(q);
        err = invitations_each(&r->conn, tell, &t);
    }
    reader_close_at(r);
    return err;
}
