#include "store/state/admin_log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "store/base/hex.h"
#include "store/db/reader.h"

#define KIND_BACKUP "backup"
#define KIND_RESTORE "restore"

/* The arguments of "%.*s". */
#define BYTES(b) (int)(b).len, (b).len ? (const char *)(b).data : ""

static const struct store_bytes tokens_dir_name = {STORE_PARTS, sizeof STORE_PARTS - 1};

/* ---- Rows ---- */

/* A user whose name is not known is given by the number. */
static int add(struct store *s, const struct store_command *cmd, int64_t time_ns, const char *kind,
               const char *text)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_ADMIN_INSERT);
    const char *user = cmd->author.name[STORE_AUTHOR_USER];
    struct store_command named = *cmd;
    uint8_t signature[SIGNATURE_MAX];
    char uid[16];
    int err;

    snprintf(uid, sizeof uid, "%" PRIu32, cmd->uid);
    if (cmd->uid && (!user || !*user))
        named.author.name[STORE_AUTHOR_USER] = uid;
    bind_t(q, 1, kind);
    bind_i(q, 2, s->st.rev);
    bind_i(q, 3, time_ns);
    bind_t(q, 4, text);
    bind_b(q, 5, signature, author_sign(&named, signature));
    err = conn_run(&s->conn, q);
    if (err)
        return err;
    q = conn_stmt(&s->conn, STMT_ADMIN_PRUNE);
    bind_t(q, 1, kind);
    bind_i(q, 2, STORE_ADMIN_LOG_ENTRIES);
    return conn_run(&s->conn, q);
}

/* Both stay as they are if there is no such entry. */
static int load_newest(struct store *s, const char *kind, int64_t *rev, int64_t *time_ns)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_ADMIN_NEWEST);
    bool found;
    int err;

    bind_t(q, 1, kind);
    err = conn_row(&s->conn, q, &found);
    if (err || !found)
        return err;
    *rev = col_i(q, 0);
    *time_ns = col_i(q, 1);
    conn_reset(q);
    return 0;
}

static int load_tokens_dir(struct store *s)
{
    int err;

    s->st.tokens_dir = 0;
    err = lookup_at(&s->conn, STORE_HEAD, STORE_ROOT_INO, tokens_dir_name, &s->st.tokens_dir);
    return err == QE_NOENT ? 0 : err;
}

int admin_log_load(struct store *s)
{
    struct state *st = &s->st;
    int err;

    st->backup_ns = st->restore_ns = st->restore_rev = 0;
    if (st->level < STORE_ADMIN_LOG_LEVEL)
        return 0;
    err = load_newest(s, KIND_BACKUP, &(int64_t){0}, &st->backup_ns);
    if (!err)
        err = load_newest(s, KIND_RESTORE, &st->restore_rev, &st->restore_ns);
    return err ? err : load_tokens_dir(s);
}

/* ---- Operations ---- */

int op_backup(struct store *s, struct txn *t, const struct store_op *op, uint64_t *ino)
{
    (void)t, (void)ino;
    if (s->st.level < STORE_ADMIN_LOG_LEVEL || op->rev < 1)
        return QE_INVAL;
    s->st.backup_ns = s->st.time;
    return 0;
}

struct description {
    const char *kind; /* NULL: the operation is no administration */
    struct buf text;
};

/* A removal is noted when it is asked for, since the leader completes it in nobody's name. */
static int describe_member(const struct store_op *op, uint64_t id, struct description *d)
{
    d->kind = "member";
    switch ((enum store_member_change)op->flags) {
    case STORE_MEMBER_ADD:
        return buf_printf(&d->text, "add %" PRIu64 " at %.*s", id, BYTES(op->name));
    case STORE_MEMBER_ADDRESS:
        return buf_printf(&d->text, "move %" PRIu64 " to %.*s", id, BYTES(op->name));
    case STORE_MEMBER_KEY:
        return buf_printf(&d->text, "new key for %" PRIu64, id);
    case STORE_MEMBER_ROLE:
        if (op->mode == STORE_MEMBER_LEAVING)
            return buf_printf(&d->text, "remove %" PRIu64, id);
        return buf_printf(&d->text, "%s %" PRIu64,
                          op->mode == STORE_MEMBER_VOTER ? "promote" : "demote", id);
    case STORE_MEMBER_CLOSE:
        d->kind = "setting";
        return buf_printf(&d->text, "closed = yes");
    case STORE_MEMBER_REMOVE:
        break;
    }
    d->kind = NULL;
    return 0;
}

static int describe_join_token(const struct store_op *op, struct description *d)
{
    char name[HEX_SIZE(STORE_INVITATION_SHOWN)];

    assert(op->bytes.len == STORE_KEY_SIZE);
    hex_put(op->bytes.data, STORE_INVITATION_SHOWN, name);
    d->kind = "join-token";
    if (!op->mode)
        return buf_printf(&d->text, "revoke join-%s", name);
    return buf_printf(&d->text, "create join-%s for %" PRIu32 " %s%s", name, op->mode,
                      op->flags ? "reader" : "member", op->mode == 1 ? "" : "s");
}

static int describe_reader(const struct store_op *op, uint64_t id, struct description *d)
{
    d->kind = "reader";
    if (op->flags == STORE_FLEET_ADD)
        return buf_printf(&d->text, "add %" PRIu64 " at %.*s", id, BYTES(op->name));
    return buf_printf(&d->text, "remove %" PRIu64, id);
}

/* The leader's compactions and those of etcd's clients have other flags, and are routine. */
static int describe_compaction(const struct store_op *op, struct description *d)
{
    if (op->flags & STORE_COMPACT_WIPE) {
        d->kind = "wipe";
        return buf_printf(&d->text, "all history");
    }
    if (op->flags & STORE_COMPACT_PATH) {
        d->kind = "wipe";
        return buf_printf(&d->text, "path %.*s", BYTES(op->bytes));
    }
    d->kind = op->flags ? NULL : "compact";
    return buf_printf(&d->text, "up to revision %" PRId64, op->rev);
}

/* It has no default, so that a new operation needs a decision. */
static int describe(const struct store_op *op, uint64_t result, struct description *d)
{
    switch (op->kind) {
    case STORE_OP_SETTING:
        d->kind = "setting";
        return buf_printf(&d->text, "%.*s =%s%.*s", BYTES(op->name), op->bytes.len ? " " : "",
                          BYTES(op->bytes));
    case STORE_OP_LEVEL:
        d->kind = "setting";
        return buf_printf(&d->text, "level = %" PRId64, op->rev);
    case STORE_OP_KEYS:
        d->kind = "setting";
        return buf_printf(&d->text, "etcd-keys = %s", op->flags ? "on" : "off");
    case STORE_OP_BACKUP:
        d->kind = KIND_BACKUP;
        return buf_printf(&d->text, "of revision %" PRId64, op->rev);
    case STORE_OP_MEMBER:
        return describe_member(op, result, d);
    case STORE_OP_INVITE:
        return describe_join_token(op, d);
    case STORE_OP_FLEET:
        return describe_reader(op, result, d);
    case STORE_OP_COMPACT:
        return describe_compaction(op, d);
    case STORE_OP_COMMIT:
    case STORE_OP_CREATE:
    case STORE_OP_MKDIR:
    case STORE_OP_SYMLINK:
    case STORE_OP_UNLINK:
    case STORE_OP_RMDIR:
    case STORE_OP_RENAME:
    case STORE_OP_SETATTR:
    case STORE_OP_SETXATTR:
    case STORE_OP_REMOVEXATTR:
    case STORE_OP_SESSION:
    case STORE_OP_SESSION_END:
    case STORE_OP_RESERVE:
    case STORE_OP_STAGE:
    case STORE_OP_STAGED:
    case STORE_OP_BOOKMARK:
    case STORE_OP_LOCK:
    case STORE_OP_UNLOCK:
    case STORE_OP_PROCLAIM:
    case STORE_OP_LAPSE:
    case STORE_OP_LEASE:
    case STORE_OP_KV:
    case STORE_OP_KV_DELETE:
    case STORE_OP_ALLOWANCE:
    case STORE_OP_N:
        break;
    }
    return 0;
}

/* A member repeats a wish until it hears the answer, and a script may set what is set already. */
static bool has_had_effect(const struct store *s, const struct store_op *op,
                           const struct admin_log_mark *before)
{
    return op->kind == STORE_OP_BACKUP || op->kind == STORE_OP_COMPACT ||
           s->st.rev != before->rev || s->st.hash != before->hash || s->st.closed != before->closed;
}

/* ---- Access tokens. Root may edit their files by any means, so the changes count. ---- */

/* Until the end of the batch, a change has the offsets of its names. */
static struct store_bytes name_of(const struct store *s, struct store_bytes offset)
{
    return (struct store_bytes){s->changes.names.data + (uintptr_t)offset.data, offset.len};
}

static bool is_tokens_dir(const struct store *s, uint64_t parent, struct store_bytes offset)
{
    return parent == STORE_ROOT_INO && offset.len == tokens_dir_name.len &&
           !memcmp(name_of(s, offset).data, tokens_dir_name.data, offset.len);
}

static int add_token(struct store *s, const struct store_command *cmd, const char *verb,
                     struct store_bytes name)
{
    char text[STORE_NAME_MAX + 16];

    snprintf(text, sizeof text, "%s %.*s", verb, BYTES(name));
    return add(s, cmd, s->st.time, "token", text);
}

static const char *verb_of(const struct store_change *c)
{
    if (c->op == STORE_EV_DELETE || c->op == STORE_EV_RMDIR)
        return "revoke";
    return c->made ? "create" : "change";
}

static int note_change(struct store *s, const struct store_command *cmd,
                       const struct store_change *c)
{
    const uint64_t dir = s->st.tokens_dir;
    int err = 0;

    if (is_tokens_dir(s, c->parent, c->name) || is_tokens_dir(s, c->old_parent, c->old_name)) {
        if (c->op == STORE_EV_RENAME)
            err = add_token(s, cmd, "rename", tokens_dir_name);
        return err ? err : load_tokens_dir(s);
    }
    if (dir && c->old_parent == dir)
        err = add_token(s, cmd, "revoke", name_of(s, c->old_name));
    if (!err && dir && c->parent == dir)
        err = add_token(s, cmd, verb_of(c), name_of(s, c->name));
    return err;
}

/* ---- Commands ---- */

int admin_log_note(struct store *s, const struct store_command *cmd, uint64_t result,
                   const struct admin_log_mark *before)
{
    struct description d = {0};
    int err = 0;

    if (s->st.level < STORE_ADMIN_LOG_LEVEL || !cmd->n_ops)
        return 0;
    if (has_had_effect(s, cmd->ops, before))
        err = describe(cmd->ops, result, &d);
    if (!err && d.kind)
        err = add(s, cmd, s->st.time, d.kind, buf_cstr(&d.text));
    buf_fini(&d.text);
    for (size_t i = before->n_changes; !err && i < s->changes.n; i++)
        err = note_change(s, cmd, &s->changes.list[i]);
    return err;
}

int admin_log_note_restore(struct store *s, const struct store_command *by, int64_t rev)
{
    char id[HEX_SIZE(STORE_CLUSTER_ID_SIZE)], text[128];

    hex_put(s->cluster_id, STORE_CLUSTER_ID_SIZE, id);
    snprintf(text, sizeof text, "from revision %" PRId64 " of cluster %s", rev, id);
    return add(s, by, by->time_ns, KIND_RESTORE, text);
}

/* ---- Reading ---- */

static int tell_row(sqlite3_stmt *q, store_admin_entry_cb cb, void *data)
{
    struct store_admin_entry e = {.rev = col_i(q, 0),
                                  .time_ns = col_i(q, 1),
                                  .kind = (const char *)sqlite3_column_text(q, 2),
                                  .text = (const char *)sqlite3_column_text(q, 3)};

    for (int i = 0; i < STORE_AUTHOR_NAMES; i++)
        e.author.name[i] = "";
    author_of(col_b(q, 4), &e.author);
    return e.kind && e.text ? cb(data, &e) : QE_NOMEM;
}

static int tell_rows(struct conn *c, store_admin_entry_cb cb, void *data)
{
    sqlite3_stmt *q = conn_stmt(c, STMT_ADMIN_ALL);
    bool found;
    int err = 0;

    while (!err && !(err = conn_row(c, q, &found)) && found)
        err = tell_row(q, cb, data);
    conn_reset(q);
    return err;
}

int store_admin_log(struct store_reader *r, store_admin_entry_cb cb, void *data)
{
    int err = reader_open(r);

    if (err)
        return err;
    if (r->conn.level >= STORE_ADMIN_LOG_LEVEL)
        err = tell_rows(&r->conn, cb, data);
    reader_close_at(r);
    return err;
}
