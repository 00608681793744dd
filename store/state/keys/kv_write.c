/* Puts of keys, made of the operations on the tree. A put makes the directories that it needs. */
#include <sys/stat.h>

#include "store/state/keys/kv.h"

struct kv_scan kv_command_scan(struct kv_command *c, unsigned want)
{
    const struct kv_guard guard = {
        .conn = &c->s->conn, .user = c->user, .at = STORE_HEAD, .rows_left = &c->rows_left};
    const struct state *st = &c->s->st;
    const int64_t counts_from =
        st->level >= STORE_KEYS_2_LEVEL ? seq_of(st->compacted + 1, 0) : KV_NOW;

    return (struct kv_scan){.guard = guard,
                            .want = want,
                            .position = KV_NOW,
                            .counts_from = counts_from,
                            .hidden = &c->hidden};
}

static int attr_of(struct kv_command *c, uint64_t ino, struct store_attr *out)
{
    struct content_at where;
    int err = attr_at(&c->s->conn, STORE_HEAD, ino, out, &where);

    return err == QE_NOENT ? QE_CORRUPT : err;
}

/* `ino` gets 0 if the name is free. */
static int look_up(struct kv_command *c, uint64_t dir, struct store_bytes name, uint64_t *ino)
{
    int err = lookup_at(&c->s->conn, STORE_HEAD, dir, name, ino);

    if (err == QE_NOENT)
        *ino = 0;
    return err == QE_NOENT ? 0 : err;
}

/* Runs an operation that takes one position of the revision. */
static int run(struct kv_command *c, const struct store_op *op, const char *cause)
{
    const struct store_command *plain = c->t->cmd;
    struct store_command cmd = *plain;
    uint64_t ino, at = 0;
    int err;

    if (c->t->sub >= STORE_KV_ROWS_MAX)
        return QE_2BIG;
    cmd.cause = cause;
    c->t->cmd = &cmd;
    err = run_ops(c->s, c->t, op, 1, &ino, &at);
    c->t->cmd = plain;
    return err;
}

static int64_t last_seq(const struct kv_command *c)
{
    return seq_of(c->t->rev, c->t->sub - 1);
}

int kv_check_removal(struct kv_command *c, const struct store_attr *file)
{
    struct store_attr dir;
    int err = c->user ? attr_of(c, file->parent, &dir) : 0;

    return err || !c->user || kv_may_remove(c->user, &dir, file->uid) ? err : QE_ACCES;
}

/* ---- The place of a new key ---- */

struct place {
    struct store_attr dir;
    bool is_top; /* `dir` is the root, or has the keys without a leading slash */
};

static bool is_everybodys(const struct place *p)
{
    return p->is_top || p->dir.mode & S_ISVTX;
}

/* What a put makes is like its directory. Where that belongs to everybody, it is the client's. */
static struct store_op making(struct kv_command *c, const struct place *p, struct store_bytes name,
                              enum store_kind kind)
{
    struct store_op op = {.kind = kind == STORE_DIR ? STORE_OP_MKDIR : STORE_OP_COMMIT,
                          .parent = p->dir.ino,
                          .name = name,
                          .new_ino = (uint64_t)c->s->st.next_ino++ * 4 + kind,
                          .mode = p->dir.mode & 07777,
                          .uid = p->dir.uid,
                          .gid = p->dir.gid};
    const bool is_bare =
        p->dir.ino == STORE_ROOT_INO && !store_bytes_compare(name, KV_TEXT(KV_BARE));

    if (!is_bare && is_everybodys(p)) {
        op.mode = 0700;
        op.uid = c->t->cmd->uid;
        op.gid = c->t->cmd->gid;
    }
    if (kind == STORE_FILE)
        op.mode &= 0666;
    return op;
}

static int make_dir(struct kv_command *c, const struct store_op *op)
{
    return c->dirs_made++ < STORE_OPS_MAX ? run(c, op, STORE_CAUSE_KEY) : QE_2BIG;
}

static int move(struct kv_command *c, uint64_t from, struct store_bytes name, uint64_t to,
                struct store_bytes name2)
{
    const struct store_op op = {
        .kind = STORE_OP_RENAME, .parent = from, .name = name, .parent2 = to, .name2 = name2};

    return run(c, &op, STORE_CAUSE_KEY);
}

/* A directory is needed where the file of `key` is. The file moves into it, and keeps its inode.
 * As a key it stays what it is. `ino` is the file, and becomes the directory. */
static int step_aside(struct kv_command *c, const struct place *p, struct store_bytes name,
                      struct store_bytes key, uint64_t *ino)
{
    struct store_op mkdir = making(c, p, KV_TEXT(STORE_KV_ASIDE), STORE_DIR);
    struct store_attr file;
    struct kv_row row;
    int err = attr_of(c, *ino, &file);

    if (!err)
        err = kv_check_removal(c, &file);
    if (err)
        return err;
    /* Those who could read the file still can, and no group gets the right to remove it. */
    if (is_everybodys(p)) {
        mkdir.mode = 0700 | (file.mode & 0044) | (file.mode & 0044) >> 2;
        mkdir.uid = file.uid;
        mkdir.gid = file.gid;
    }
    *ino = mkdir.new_ino;
    err = make_dir(c, &mkdir);
    if (!err)
        err = move(c, p->dir.ino, name, *ino, KV_TEXT(STORE_KV_VALUE));
    if (!err)
        err = kv_get(&c->s->conn, key, &row);
    if (!err)
        err = row.seq ? kv_refresh(c->s, key, &row, last_seq(c)) : QE_CORRUPT;
    if (!err)
        err = move(c, p->dir.ino, KV_TEXT(STORE_KV_ASIDE), p->dir.ino, name);
    return err == QE_EXIST ? QE_LOOP : err;
}

static int clear_way(struct kv_command *c, const struct place *p, struct store_bytes name,
                     uint64_t *ino)
{
    struct kv_locator locator = {.conn = &c->s->conn};
    int err = kv_locate(&locator, *ino);

    if (err == QE_NOENT)
        err = QE_LOOP;
    else if (!err)
        err = step_aside(c, p, name, kv_bytes(&locator.key), ino);
    kv_locator_fini(&locator);
    return err;
}

static int enter(struct kv_command *c, struct place *p, struct store_bytes name, uint64_t ino)
{
    int err;

    p->is_top = ino == STORE_ROOT_INO ||
                (p->dir.ino == STORE_ROOT_INO && !store_bytes_compare(name, KV_TEXT(KV_BARE)));
    err = --c->rows_left < 0 ? QE_2BIG : attr_of(c, ino, &p->dir);
    return err || kv_allows(c->user, &p->dir, KV_SEARCH) ? err : QE_ACCES;
}

static int enter_or_make(struct kv_command *c, struct place *p, struct store_bytes name)
{
    uint64_t ino;
    int err = look_up(c, p->dir.ino, name, &ino);

    if (!err && ino == 0) {
        const struct store_op mkdir = making(c, p, name, STORE_DIR);

        ino = mkdir.new_ino;
        err = kv_allows(c->user, &p->dir, KV_WRITE) ? make_dir(c, &mkdir) : QE_ACCES;
    } else if (!err && store_ino_kind(ino) != STORE_DIR) {
        err = clear_way(c, p, name, &ino);
    }
    return err ? err : enter(c, p, name, ino);
}

/* `op` gets what makes the file. Its name points into `path`. */
static int find_place(struct kv_command *c, struct store_bytes path, struct store_op *op)
{
    struct place p = {0};
    struct store_bytes name = kv_next_name(&path);
    uint64_t ino = 0;
    int err = enter(c, &p, KV_TEXT(""), STORE_ROOT_INO);

    for (; !err && path.len; name = kv_next_name(&path))
        err = enter_or_make(c, &p, name);
    if (!err)
        err = look_up(c, p.dir.ino, name, &ino);
    if (!err && ino && store_ino_kind(ino) == STORE_DIR) {
        err = enter(c, &p, name, ino);
        name = KV_TEXT(STORE_KV_VALUE);
        if (!err)
            err = look_up(c, p.dir.ino, name, &ino);
    }
    if (err || ino)
        return err ? err : QE_LOOP;
    *op = making(c, &p, name, STORE_FILE);
    return kv_allows(c->user, &p.dir, KV_WRITE) ? 0 : QE_ACCES;
}

/* ---- Put ---- */

/* `op` gets what writes to the file. The end of a lease will remove it, so a lease needs that
 * right. */
static int find_file(struct kv_command *c, const struct store_step *step, int64_t seq,
                     bool attaches, struct store_op *op)
{
    struct kv_scan scan = kv_command_scan(c, 0);
    struct store_attr file;
    int err = kv_file(&c->s->conn, seq, &file);

    if (!err)
        err = kv_guard_range(&scan.guard, &step->range);
    if (!err && !kv_allows(c->user, &file, KV_WRITE))
        err = QE_ACCES;
    if (!err && attaches)
        err = kv_check_removal(c, &file);
    if (!err)
        *op = (struct store_op){
            .kind = STORE_OP_COMMIT, .ino = file.ino, .valid = c->user ? STORE_ATTR_KILLPRIV : 0};
    return err;
}

static int write_file(struct kv_command *c, const struct store_step *step, uint64_t lease,
                      struct store_op op)
{
    const struct store_edit replace[] = {{.kind = STORE_EDIT_TRUNCATE},
                                         {.kind = STORE_EDIT_WRITE, .bytes = step->value}};
    const struct store_edit keep = {.kind = STORE_EDIT_APPEND};
    const bool keeps_value = step->flags & STORE_STEP_KEEPS_VALUE;
    int err = kv_count_event(c->s, c->t, step->range.key);

    op.edits = keeps_value ? &keep : replace;
    op.n_edits = keeps_value ? 1 : 2;
    if (!(step->flags & STORE_STEP_KEEPS_LEASE)) {
        op.valid |= STORE_ATTR_LEASE;
        op.lease = lease;
    }
    return err ? err : run(c, &op, c->t->cmd->cause);
}

int kv_put(struct kv_command *c, const struct store_step *step, uint64_t lease)
{
    const struct store_bytes key = step->range.key;
    struct buf path = {0};
    struct store_op op;
    struct kv_row was;
    int err = kv_get(&c->s->conn, key, &was);

    if (!err && !was.seq)
        err = savepoint_take(c->s, c->t);
    if (!err && was.seq)
        err = find_file(c, step, was.seq, lease != 0, &op);
    else if (!err && !(err = kv_path_of(key, &path)))
        err = find_place(c, kv_bytes(&path), &op);
    if (!err)
        err = write_file(c, step, lease, op);
    if (!err)
        err = kv_note(c->s, c->t, key, &was, last_seq(c),
                      step->flags & STORE_STEP_KEEPS_LEASE ? was.lease : step->number);
    buf_fini(&path);
    return err;
}
