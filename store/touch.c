/* What an entry of the log will change in the tree, before it is applied: for readers that need not wait for others (replica/quorum/fresh.h). */
#include "store/internal.h"

enum { LARGE = 256 << 10 }; /* looking into more takes longer than waiting for it */

enum reach { NOTHING, ITS_INODES, EVERYTHING };

static enum reach reach_of(const struct store_op *op)
{
    switch (op->kind) {
    case STORE_OP_COMMIT: case STORE_OP_CREATE: case STORE_OP_MKDIR: case STORE_OP_SYMLINK: case STORE_OP_UNLINK: case STORE_OP_RMDIR:
    case STORE_OP_RENAME: case STORE_OP_SETATTR: case STORE_OP_SETXATTR: case STORE_OP_REMOVEXATTR:
        return ITS_INODES;
    case STORE_OP_COMPACT: case STORE_OP_SESSION: case STORE_OP_SESSION_END: case STORE_OP_RESERVE: case STORE_OP_MEMBER: case STORE_OP_STAGE:
    case STORE_OP_BOOKMARK: case STORE_OP_LOCK: case STORE_OP_UNLOCK: case STORE_OP_PROCLAIM: case STORE_OP_LAPSE: case STORE_OP_INVITE:
        return NOTHING;
    default: /* the end of a lease, a staged transaction, a setting */
        return EVERYTHING;
    }
}

static uint64_t key_of(uint64_t parent, struct store_bytes name)
{
    return parent ? store_name_hash(parent, name.data, name.len) : 0;
}

/* What goes by name changes that name and the directory. Which inode has the name is not known here. */
static bool add_op(const struct store_op *op, uint64_t *keys, size_t max, size_t *n)
{
    const uint64_t its[] = {op->ino, op->parent, op->parent2, key_of(op->parent, op->name), key_of(op->parent2, op->name2)};
    enum reach reach = reach_of(op);

    for (size_t i = 0; reach == ITS_INODES && i < sizeof its / sizeof *its; i++) {
        if (its[i] && *n == max)
            return false;
        if (its[i])
            keys[(*n)++] = its[i];
    }
    return reach != EVERYTHING;
}

bool store_entry_touches(const void *data, size_t len, uint64_t *keys, size_t max, size_t *n)
{
    struct arena *a = len <= LARGE ? arena_new() : NULL;
    struct entry_view v;
    struct store_command cmd;
    struct store_bytes bytes;
    bool known = a && entry_open(data, len, NULL, &v) == 0;

    *n = 0;
    for (uint32_t i = 0; known && i < v.count; i++) {
        known = entry_next(&v, &bytes) == 0 && command_decode(a, bytes, &cmd) == 0;
        for (size_t k = 0; known && k < cmd.n_ops; k++)
            known = add_op(&cmd.ops[k], keys, max, n);
    }
    arena_free(a);
    return known;
}
