/* The commit of a transaction.
 *
 *   1. txn_commit_start fills a "part" with the first conditions and operations. Conditions are all that was
 *      read, then the lines of `require`. Operations are the changes.
 *   2. If all fits into this part, it is submitted as one command. Else the transaction is staged:
 *      each part is a command of its own, PARTS_IN_FLIGHT at a time, and a last command makes them
 *      take effect together. The store keeps one staged transaction for each session, so further
 *      ones wait in control->staging.
 *   3. The store checks the conditions, and applies all operations or none.
 *   4. After a success the kernel is made to drop what it keeps of the changed inodes.
 *   5. commit_end calls txn_finish with the result.
 *
 * These commands have no deadline. txn.c answers the write to `commit` with ETIMEDOUT when the
 * setting `timeout` has passed; `status` shows the result later. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/control/state.h"
#include "fs/mount/control/txn/txn.h"
#include "fs/mount/file/inode.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/stream/feed.h"
#include "fs/mount/wait/numbers.h"
#include "fs/mount/wait/pending.h"
#include "fs/mount/wait/work.h"

enum {
    PART_BYTES = 192 << 10,   /* size of a part, so that log entries stay small; one large file may
                               * exceed it, alone in its part */
    PART_ITEMS = 1024,        /* conditions in a part, and operations in a part, at most */
    PARTS_IN_FLIGHT = 4,
    PATH_TOLD_MAX = 4096,     /* length of a path in `status`, about */
    /* Encoded size of a condition, an operation, an edit without the bytes that it points to, at
     * most. */
    CONDITION_COST = 40, OPERATION_COST = 64, EDIT_COST = 16,
};

/* How far the conditions and operations of a transaction have been put into parts. Each field is
 * the next item of its kind. Operations are those of txn->ops first, then the attributes and xattrs
 * that are left in the nodes. */
struct cursor {
    const struct txn_read *read;
    size_t condition;           /* index into txn->conditions */
    size_t op;                  /* index into txn->ops; stage_next: SIZE_MAX after the last part */
    const struct txn_node *node;
    const struct txn_xattr *xattr; /* of `node` */
    int round;                  /* of the xattrs of `node`: XATTR_* */
    bool in_node;               /* the attributes of `node` are done: its xattrs are next */
};

struct part {
    struct store_condition conditions[PART_ITEMS];
    struct store_op ops[PART_ITEMS];
    void *owned[2 * PART_ITEMS]; /* memory that `ops` point to */
    size_t n_conditions, n_ops, n_owned, bytes;
    bool failed;                /* out of memory: the part is incomplete */
};

struct txn_commit {
    struct txn *t;
    struct cursor at;
    struct part part;
    uid_t uid;                  /* the process that wrote to `commit` */
    gid_t gid;
    pid_t pid;
    char comm[16];
    /* Of a staged transaction: */
    uint64_t id;                /* its number in the store */
    int64_t parts;              /* how many were sent */
    int in_flight;              /* parts whose result is not known yet */
    int err;                    /* the first failure of a part */
    bool asked;                 /* the command that makes the changes was sent, staged or not */
    bool sending;               /* stage_next is running */
    struct txn_commit *next;    /* in control->staging */
};

/* ---- Conditions ---- */

/* False: no condition is left. */
static bool next_condition(const struct txn *t, struct cursor *at, struct store_condition *out)
{
    const struct store_condition *list = (const struct store_condition *)(const void *)t->conditions.data;

    if (at->read) {
        const struct txn_read *r = at->read;

        *out = (struct store_condition){.kind = r->kind, .ino = r->ino, .parent = r->parent, .number = t->rev,
                                        .name = {r->key + 1 + sizeof r->ino, r->name_len}};
        at->read = r->hh.next;
        return true;
    }
    if (at->condition == t->conditions.len / sizeof *list)
        return false;
    *out = list[at->condition++];
    out->name.data = t->require_bytes.data + (uintptr_t)out->name.data;
    out->bytes.data = t->require_bytes.data + (uintptr_t)out->bytes.data;
    return true;
}

/* ---- Operations ---- */

static void *part_own(struct part *p, void *memory)
{
    assert(p->n_owned < sizeof p->owned / sizeof *p->owned);
    if (memory)
        p->owned[p->n_owned++] = memory;
    else
        p->failed = true;
    return memory;
}

static void fold_edits(struct part *p, const struct txn_node *n, struct store_op *op)
{
    struct store_edit *edits;

    if (n->edits.n == 0 || !(edits = part_own(p, calloc(n->edits.n, sizeof *edits))))
        return;
    edits_export(&n->edits, edits);
    op->edits = edits;
    op->n_edits = n->edits.n;
    p->bytes += n->edits.bytes + n->edits.n * EDIT_COST;
}

static void fold_xattrs(struct part *p, const struct txn_node *n, struct store_op *op)
{
    struct store_xattr *list;
    size_t count = 0;

    for (const struct txn_xattr *x = n->xattrs; x; x = x->next)
        count += !x->removed;
    if (count == 0 || !(list = part_own(p, calloc(count, sizeof *list))))
        return;
    for (const struct txn_xattr *x = n->xattrs; x; x = x->next) {
        if (x->removed)
            continue;
        list[op->n_xattrs++] = (struct store_xattr){{x->name, strlen(x->name)}, {x->value.data, x->value.len}};
        p->bytes += EDIT_COST + strlen(x->name) + x->value.len;
    }
    op->xattrs = list;
}

static void fold_attrs(const struct txn_node *n, uint32_t which, struct store_op *op)
{
    op->valid = n->valid & which;
    op->mode = n->attr.mode & 07777;
    op->uid = n->attr.uid;
    op->gid = n->attr.gid;
    op->mtime_ns = n->attr.mtime_ns;
    op->lease = n->attr.lease;
}

/* Makes the store's operation from a noted change. False: none is needed, since the file was
 * removed later. */
static bool make_op(struct txn *t, struct part *p, const struct txn_op *from, struct store_op *op)
{
    const struct txn_node *n = txn_node_find(t, from->ino);

    *op = (struct store_op){.kind = from->kind, .parent = from->parent, .parent2 = from->parent2, .flags = from->flags};
    if (from->name)
        op->name = (struct store_bytes){from->name, strlen(from->name)};
    if (from->name2)
        op->name2 = (struct store_bytes){from->name2, strlen(from->name2)};
    switch (from->kind) {
    case STORE_OP_CREATE: /* the file is made with its content, as one version */
        op->kind = STORE_OP_COMMIT;
        op->new_ino = from->ino;
        fold_attrs(n, STORE_ATTR_MTIME | STORE_ATTR_LEASE, op);
        if (!n->dead) {
            fold_edits(p, n, op);
            fold_xattrs(p, n, op);
        }
        return true;
    case STORE_OP_MKDIR:
    case STORE_OP_SYMLINK:
        op->new_ino = from->ino;
        fold_attrs(n, 0, op);
        op->bytes = (struct store_bytes){n->view.data, n->view.len};
        return true;
    case STORE_OP_COMMIT:
        if (n->dead)
            return false;
        op->ino = from->ino;
        fold_attrs(n, ~UINT32_C(0), op);
        fold_edits(p, n, op);
        return true;
    default:
        return true;
    }
}

/* Which attributes of a node need an operation of their own: no other one has set them. */
static uint32_t left_attrs(const struct txn_node *n)
{
    if (n->dead || (n->content_op && store_ino_kind(n->ino) == STORE_FILE))
        return 0;
    return n->valid & (n->fresh ? STORE_ATTR_MTIME : ~UINT32_C(0));
}

/* The order of the xattr operations of a node: removals, then values that become shorter, then all
 * others. So the total size never exceeds the larger one of before and after, and stays within the
 * store's limit. */
enum { XATTR_GOES, XATTR_SHRINKS, XATTR_GROWS, XATTR_ROUNDS };

/* Whether a changed xattr needs an operation in this round. It needs none if it was set and removed
 * again, if the inode was removed, or if the operation that creates the file has it. */
static bool xattr_due(const struct txn_node *n, const struct txn_xattr *x, int round)
{
    if (n->dead || (x->removed && !x->there) || (n->fresh && store_ino_kind(n->ino) == STORE_FILE))
        return false;
    return round == (x->removed ? XATTR_GOES : x->there && x->value.len < x->old_len ? XATTR_SHRINKS : XATTR_GROWS);
}

/* The next operation for attributes or xattrs of a node. False: none is left. */
static bool next_left(struct cursor *at, struct store_op *op)
{
    for (; at->node; at->node = at->node->hh.next, at->in_node = false) {
        const struct txn_node *n = at->node;

        if (!at->in_node) {
            at->in_node = true;
            at->xattr = n->xattrs;
            at->round = 0;
            if (left_attrs(n)) {
                *op = (struct store_op){.kind = STORE_OP_SETATTR, .ino = n->ino};
                fold_attrs(n, left_attrs(n), op);
                return true;
            }
        }
        for (; at->round < XATTR_ROUNDS; at->round++, at->xattr = n->xattrs)
            while (at->xattr) {
                const struct txn_xattr *x = at->xattr;

                at->xattr = x->next;
                if (!xattr_due(n, x, at->round))
                    continue;
                *op = (struct store_op){.kind = x->removed ? STORE_OP_REMOVEXATTR : STORE_OP_SETXATTR, .ino = n->ino,
                                        .name = {x->name, strlen(x->name)}, .bytes = {x->value.data, x->value.len}};
                return true;
            }
    }
    return false;
}

static bool next_op(struct txn *t, struct cursor *at, struct part *p, struct store_op *op)
{
    while (at->op < t->n_ops)
        if (make_op(t, p, &t->ops[at->op++], op))
            return true;
    return next_left(at, op);
}

/* ---- Parts ---- */

static void part_clear(struct part *p)
{
    for (size_t i = 0; i < p->n_owned; i++)
        free(p->owned[i]);
    p->n_conditions = p->n_ops = p->n_owned = p->bytes = 0;
    p->failed = false;
}

/* Fills c->part with what comes next. True: it is the last part. */
static bool part_fill(struct txn_commit *c)
{
    struct part *p = &c->part;

    part_clear(p);
    while (p->bytes < PART_BYTES && p->n_conditions < PART_ITEMS) {
        struct store_condition *to = &p->conditions[p->n_conditions];

        if (!next_condition(c->t, &c->at, to))
            break;
        p->bytes += CONDITION_COST + to->name.len + to->bytes.len;
        p->n_conditions++;
    }
    while (p->bytes < PART_BYTES && p->n_conditions < PART_ITEMS && p->n_ops < PART_ITEMS) {
        struct store_op *to = &p->ops[p->n_ops];
        struct cursor before = c->at;

        if (!next_op(c->t, &c->at, p, to))
            return true;
        p->bytes += OPERATION_COST + to->name.len + to->name2.len + to->bytes.len;
        if (p->bytes > PART_BYTES && p->n_ops + p->n_conditions > 0) { /* goes into the next part */
            c->at = before;
            return false;
        }
        p->n_ops++;
    }
    return false;
}

/* ---- Results ---- */

/* Finds the name and the directory of an inode. False: unknown, since the picture was compacted
 * meanwhile, or the inode is the root. */
static bool name_of(struct txn *t, uint64_t ino, struct store_dir_at *out)
{
    for (size_t i = 0; i < t->n_ops; i++) {
        const struct txn_op *op = &t->ops[i];

        if (op->ino == ino && op->name && store_op_traits(op->kind) & STORE_OP_NAMES) { /* made here */
            out->parent = op->parent;
            out->name_len = strlen(op->name);
            memcpy(out->name, op->name, out->name_len);
            return true;
        }
    }
    return !store_dir_at(t->fs->reader, t->rev, (1 << 20) - 1, ino, out) && out->parent != ino;
}

/* Puts a name and a slash before a path. The name is escaped as in streams of events, so that a
 * newline in it does not begin a line of `status`. */
static int prepend(struct buf *path, const char *name, size_t len)
{
    struct buf whole = {0};
    int err = feed_append_name(name, len, &whole);

    if (!err && path->len)
        err = buf_append(&whole, "/", 1);
    if (!err)
        err = buf_append(&whole, path->data, path->len);
    if (!err)
        buf_move(path, &whole);
    buf_fini(&whole);
    return err;
}

/* Appends the path of a name in a directory. Of a path longer than PATH_TOLD_MAX only the end is
 * shown, after a "?". */
static void path_in(struct txn *t, uint64_t dir, struct store_bytes name, struct buf *out)
{
    struct buf path = {0};
    struct store_dir_at at;
    int err = prepend(&path, name.data, name.len);

    while (!err && dir != STORE_ROOT_INO) {
        bool known = path.len < PATH_TOLD_MAX && name_of(t, dir, &at);

        err = known ? prepend(&path, at.name, at.name_len) : prepend(&path, "?", 1);
        dir = known ? at.parent : STORE_ROOT_INO;
    }
    buf_append(out, path.data, path.len);
    buf_fini(&path);
}

static void path_of(struct txn *t, uint64_t ino, struct buf *out)
{
    struct store_dir_at at;

    if (ino == STORE_ROOT_INO)
        return;
    if (name_of(t, ino, &at))
        path_in(t, at.parent, (struct store_bytes){at.name, at.name_len}, out);
    else
        buf_append(out, "?", 1);
}

void txn_fail_at(struct txn *t, uint64_t ino, const char *name, int err, const char *why)
{
    if (t->state != TXN_OPEN)
        return;
    if (name)
        path_in(t, ino, (struct store_bytes){name, strlen(name)}, &t->reason);
    else
        path_of(t, ino, &t->reason);
    (void)buf_printf(&t->reason, ": %s", why);
    txn_finish(t, TXN_FAILED, err, 0);
}

static struct cursor first(const struct txn *t)
{
    return (struct cursor){.read = t->reads, .node = t->nodes};
}

/* Appends what a failed condition was about: the path that was read, or the line of `require`.
 * `number` counts from 1. */
static void tell_condition(struct txn *t, uint64_t number, struct buf *out)
{
    struct cursor at = first(t);
    struct store_condition c = {0};
    size_t n_reads = HASH_COUNT(t->reads);

    for (uint64_t i = 0; i < number && next_condition(t, &at, &c); i++)
        ;
    if (number > n_reads && number - n_reads <= t->require_lines.len / sizeof(size_t)) {
        size_t line;

        memcpy(&line, t->require_lines.data + (number - n_reads - 1) * sizeof line, sizeof line);
        buf_append(out, t->require.data + line, strcspn((const char *)t->require.data + line, "\n"));
    } else if (c.kind == STORE_IF_BOUND) {
        path_in(t, c.parent, c.name, out);
    } else {
        path_of(t, c.ino, out);
    }
    if (out->len == 0)
        buf_append(out, ".", 1); /* the root */
}

/* Appends the path that a failed operation was about. `number` counts from 1. */
static void tell_op(struct txn *t, struct part *p, uint64_t number, struct buf *out)
{
    struct cursor at = first(t);
    struct store_op op = {0};

    for (uint64_t i = 0; i < number; i++) {
        part_clear(p);
        if (!next_op(t, &at, p, &op))
            break;
    }
    if (op.ino)
        path_of(t, op.ino, out);
    else
        path_in(t, op.parent, op.name, out);
    part_clear(p);
}

/* Whether an operation with this error failed because others have changed the tree: a conflict that
 * no condition has caught. */
static bool is_conflict(int err)
{
    return err == QE_NOENT || err == QE_EXIST || err == QE_NOTDIR || err == QE_ISDIR || err == QE_NOTEMPTY || err == QE_INVAL || err == QE_LOOP ||
           err == QE_STALE;
}

static void commit_free(struct txn_commit *c)
{
    struct txn_commit **p = &c->t->fs->control->staging;

    while (*p && *p != c)
        p = &(*p)->next;
    if (*p)
        *p = c->next;
    part_clear(&c->part);
    c->t->commit = NULL;
    free(c);
}

static void stage_next(struct txn_commit *c);

/* Ends the commit with its result, and begins the next staged one. `number`: which condition
 * (QE_CANCELED) or operation (other errors) failed, from 1; 0: none of them. */
static void commit_end(struct txn_commit *c, int err, int64_t rev, uint64_t number)
{
    struct txn *t = c->t;
    struct txn_commit *const *staging = &t->fs->control->staging;
    bool staged = *staging == c, certain = !c->asked;

    buf_clear(&t->reason);
    if (t->fs->stage == FS_STOPPED)
        ; /* nobody will read the reason */
    else if (err == QE_CANCELED)
        tell_condition(t, number, &t->reason);
    else if (number && is_conflict(err))
        tell_op(t, &c->part, number, &t->reason);
    else if (err)
        buf_printf(&t->reason, "%s", err == QE_AGAIN && t->overdue ? "it timed out before its turn came" : qfs_strerror(err));
    commit_free(c);
    if (staged && *staging)
        stage_next(*staging);
    /* The member stops: whether the changes were made stays unknown. */
    if (!certain && (err == QE_TIMEDOUT || err == QE_IO || err == QE_SHUTDOWN)) {
        txn_unknown(t);
        return;
    }
    if (err == QE_CANCELED || (number && is_conflict(err)))
        txn_finish(t, TXN_CONFLICT, QE_CANCELED, 0);
    else
        txn_finish(t, err ? TXN_FAILED : TXN_COMMITTED, err, rev);
}

/* ---- After a success: the kernel's caches ----
 *
 * The kernel does not know that the live tree has changed. So it has to drop the attributes and
 * pages that it keeps, before the write to `commit` returns. */

struct forgetting {
    struct txn_commit *c;
    int64_t rev;
    struct buf nodes; /* fuse_ino_t of each changed inode that the kernel knows */
};

/* On a worker's thread, since the kernel may wait for the FUSE loop meanwhile. */
static int forget_nodes(struct fs *fs, struct store_reader *reader, void *data)
{
    const struct forgetting *f = data;

    (void)reader;
    for (size_t i = 0; i < f->nodes.len / sizeof(fuse_ino_t); i++) {
        fuse_ino_t node;

        memcpy(&node, f->nodes.data + i * sizeof node, sizeof node);
        kernel_drop_file(fs, node);
    }
    return 0;
}

static void forgotten(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct forgetting *f = data;

    (void)fs, (void)req, (void)err, (void)rev, (void)ino;
    commit_end(f->c, 0, f->rev, 0);
    buf_fini(&f->nodes);
    free(f);
}

static void forget(struct txn_commit *c, int64_t rev)
{
    struct txn *t = c->t;
    struct forgetting *f = calloc(1, sizeof *f);
    struct txn_node *n, *tmp;
    int err = f ? 0 : QE_NOMEM;

    HASH_ITER(hh, t->nodes, n, tmp)
        if (!err && !n->fresh && inode_find(t->fs, n->ino))
            err = buf_append(&f->nodes, &(fuse_ino_t){n->ino}, sizeof(fuse_ino_t));
    if (err || f->nodes.len == 0) { /* out of memory: the kernel shows old attributes for a while */
        commit_end(c, 0, rev, 0);
        if (f)
            buf_fini(&f->nodes);
        free(f);
        return;
    }
    f->c = c;
    f->rev = rev;
    work_start(t->fs, forget_nodes, NULL, forgotten, f);
}

static void on_result(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)req;
    if (err || fs->stage == FS_STOPPED) /* after the stop there is no kernel to tell */
        commit_end(data, err, rev, ino);
    else
        forget(data, rev);
}

/* ---- Sending ---- */

static void send(struct txn_commit *c, const struct store_op *ops, size_t n_ops, const struct store_condition *conditions, size_t n_conditions,
                 pending_settle_cb settle)
{
    struct store_command cmd = {.uid = c->uid, .gid = c->gid, .pid = c->pid, .comm = c->comm, .cause = "txn", .ops = ops, .n_ops = n_ops,
                                .conditions = conditions, .n_conditions = n_conditions, .author.name[STORE_AUTHOR_MESSAGE] = c->t->message};

    pending_submit_patiently(c->t->fs, &cmd, PENDING_INJECTED, &c->t->overdue, settle, c);
}

/* Sends the command that makes the changes: the whole transaction, or the end of a staged one. */
static void ask(struct txn_commit *c, const struct store_op *ops, size_t n_ops, const struct store_condition *conditions, size_t n_conditions)
{
    assert(!c->asked && c->in_flight == 0); /* all parts have arrived */
    c->asked = true;
    send(c, ops, n_ops, conditions, n_conditions, on_result);
}

static void on_staged(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct txn_commit *c = data;

    (void)fs, (void)req, (void)rev, (void)ino;
    assert(c->in_flight > 0);
    c->in_flight--;
    if (err && !c->err)
        c->err = err;
    if (!c->sending)
        stage_next(c);
}

/* The parts that had arrived take no room any more. */
static void on_unstaged(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct txn_commit *c = data;

    (void)fs, (void)req, (void)err, (void)rev, (void)ino;
    commit_end(c, c->err, 0, 0);
}

/* Sends c->part as one command. */
static void stage_part(struct txn_commit *c)
{
    struct part *p = &c->part;
    struct store_command part = {.comm = "", .ops = p->ops, .n_ops = p->n_ops, .conditions = p->conditions, .n_conditions = p->n_conditions};
    struct buf encoded = {0};
    struct store_op op = {.kind = STORE_OP_STAGE, .ino = c->id, .rev = c->parts};

    int err = p->failed ? QE_NOMEM : store_command_encode(&part, &encoded);

    if (err) {
        c->err = err;
    } else {
        op.bytes = (struct store_bytes){encoded.data, encoded.len};
        c->parts++;
        c->in_flight++;
        send(c, &op, 1, NULL, 0, on_staged);
    }
    buf_fini(&encoded);
}

/* Sends further parts of a staged transaction, as many as may be in flight. When the results of all
 * parts are known, it sends the command that makes them take effect. */
static void stage_next(struct txn_commit *c)
{
    struct store_op last = {.kind = STORE_OP_STAGED, .ino = c->id};

    c->sending = true;
    while (!c->err && c->in_flight < PARTS_IN_FLIGHT && c->at.op != SIZE_MAX) {
        bool end = part_fill(c);

        if (c->part.n_ops || c->part.n_conditions)
            stage_part(c);
        if (end)
            c->at.op = SIZE_MAX;
    }
    c->sending = false;
    if (c->in_flight)
        return;
    last.rev = c->err ? 0 : c->parts;
    if (c->err == QE_DISKFULL || c->err == QE_AGAIN)
        send(c, &last, 1, NULL, 0, on_unstaged);
    else if (c->err)
        commit_end(c, c->err, 0, 0);
    else
        ask(c, &last, 1, NULL, 0);
}

static void stage_start(struct txn_commit *c);

static void stage_start_again(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)fs;
    (void)req;
    (void)rev;
    (void)ino;
    if (err)
        commit_end(data, err, 0, 0);
    else
        stage_start(data);
}

/* Puts the commit at the end of control->staging. The first of that list is sent. */
static void stage_start(struct txn_commit *c)
{
    struct txn_commit **staging = &c->t->fs->control->staging, **end = staging;

    c->id = replica_new_ino(c->t->fs->replica, STORE_FILE); /* an unused number in the cluster */
    c->at = first(c->t);
    if (c->id == 0) {
        numbers_await(c->t->fs, NULL, stage_start_again, c);
        return;
    }
    while (*end)
        end = &(*end)->next;
    *end = c;
    if (*staging == c)
        stage_next(c);
}

static void commit_send(struct txn_commit *c)
{
    if (!part_fill(c))
        stage_start(c);
    else if (c->part.failed)
        commit_end(c, QE_NOMEM, 0, 0);
    else if (c->part.n_ops == 0 && c->part.n_conditions == 0)
        commit_end(c, 0, c->t->rev, 0);
    else
        ask(c, c->part.ops, c->part.n_ops, c->part.conditions, c->part.n_conditions);
}

void txn_commit_start(struct txn *t, fuse_req_t req)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    struct txn_commit *c = calloc(1, sizeof *c);

    assert(t->state == TXN_OPEN);
    t->state = TXN_COMMITTING;
    txn_drop_note(t); /* the next daemon cannot know the result */
    if (!c) {
        txn_finish(t, TXN_FAILED, QE_NOMEM, 0);
        return;
    }
    c->t = t;
    t->commit = c;
    c->uid = ctx->uid;
    c->gid = ctx->gid;
    c->pid = ctx->pid;
    proc_comm(ctx->pid, c->comm);
    c->at = first(t);
    commit_send(c);
}
