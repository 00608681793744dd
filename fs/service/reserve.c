#include "fs/service/reserve.h"

#include <assert.h>
#include <stdatomic.h>
#include <sys/param.h>

/* The counter is raised before the store is asked. So of two threads, one sees the other's bytes,
 * either there or in the store. */
static int reserve(struct replica *replica, _Atomic int64_t *counter, int64_t bytes, bool is_strict)
{
    struct store_glance g;
    int64_t others;

    assert(bytes >= 0);
    if (!bytes)
        return 0;
    others = atomic_fetch_add(counter, bytes);
    if (!others && !is_strict)
        return 0;
    replica_glance(replica, &g);
    if (g.live_bytes + others + bytes <= g.quota)
        return 0;
    atomic_fetch_sub(counter, bytes);
    return QE_NOSPC;
}

int reserve_for_write(struct replica *replica, _Atomic int64_t *counter, int64_t bytes)
{
    return reserve(replica, counter, bytes, true);
}

int reserve_for_command(struct replica *replica, _Atomic int64_t *counter, int64_t bytes)
{
    return reserve(replica, counter, bytes, false);
}

static int64_t entry_bytes(const struct store_op *op)
{
    size_t bytes = STORE_ENTRY_COST + op->name.len + op->bytes.len;

    for (size_t i = 0; i < op->n_xattrs; i++)
        bytes += op->xattrs[i].name.len + op->xattrs[i].value.len;
    return (int64_t)bytes;
}

static int64_t commit_growth(struct store_reader *reader, const struct store_op *op)
{
    struct store_attr old;
    int64_t size = 0;

    for (size_t i = 0; i < op->n_edits; i++) /* only open files append */
        size = MAX(size, (int64_t)(op->edits[i].off + op->edits[i].bytes.len));
    if (!op->ino)
        return entry_bytes(op) + size;
    return !size || store_getattr(reader, STORE_HEAD, op->ino, &old) ? 0 : size - old.size;
}

/* A name that exists already takes no more room. */
static int64_t rename_growth(struct store_reader *reader, const struct store_op *op)
{
    struct store_attr old;

    if (op->name2.len <= op->name.len ||
        !store_lookup(reader, STORE_HEAD, op->parent2, op->name2.data, op->name2.len, &old))
        return 0;
    return (int64_t)(op->name2.len - op->name.len);
}

static int64_t op_growth(struct store_reader *reader, const struct store_op *op)
{
    switch (op->kind) {
    case STORE_OP_COMMIT:
        return commit_growth(reader, op);
    case STORE_OP_CREATE:
    case STORE_OP_MKDIR:
    case STORE_OP_SYMLINK:
        return entry_bytes(op);
    case STORE_OP_RENAME:
        return rename_growth(reader, op);
    case STORE_OP_SETXATTR:
        return (int64_t)(op->name.len + op->bytes.len);
    default:
        return 0;
    }
}

int64_t reserve_growth(struct store_reader *reader, const struct store_command *cmd)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < cmd->n_ops; i++)
        bytes += op_growth(reader, &cmd->ops[i]);
    return MAX(bytes, 0);
}
