/* What local operations ask of the queue: that workers keep away, and what is still to be told. */
#include <assert.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/file/kept.h"
#include "fs/mount/inotify/replay_parts.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"

enum { LINE_LOOK_MAX = 256 }; /* so many changes of a directory are looked at for one question */
#define DIRECTORY_S 0.01

void replay_hold(struct fs *fs, struct pending_hold *hold, const struct store_command *cmd)
{
    const struct store_op *op = cmd->ops;

    assert(!hold->node[0] && !hold->node[1]);
    switch (op->kind) {
    case STORE_OP_CREATE:
    case STORE_OP_MKDIR:
    case STORE_OP_SYMLINK:
    case STORE_OP_UNLINK:
    case STORE_OP_RMDIR:
        hold->node[0] = op->parent;
        break;
    case STORE_OP_RENAME:
        hold->node[0] = op->parent;
        hold->node[1] = op->parent2 == op->parent ? 0 : op->parent2;
        break;
    case STORE_OP_COMMIT:
    case STORE_OP_SETATTR:
    case STORE_OP_SETXATTR:
    case STORE_OP_REMOVEXATTR:
        hold->node[0] = op->ino;
        break;
    default:
        break;
    }
    for (int i = 0; i < 2; i++)
        if (hold->node[i])
            replay_queue_hold(&fs->replay->queue, hold->node[i]);
}

void replay_hold_node(struct fs *fs, struct pending_hold *hold, fuse_ino_t node)
{
    assert(!hold->node[0] && !hold->node[1]);
    hold->node[0] = node;
    replay_queue_hold(&fs->replay->queue, node);
}

void replay_let_go(struct fs *fs, struct pending_hold *hold)
{
    for (int i = 0; i < 2; i++)
        if (hold->node[i])
            replay_queue_let_go(&fs->replay->queue, hold->node[i]);
    if (fs->replay->queue.ready)
        replay__dispatch(fs->replay);
}

bool replay_will_delete(struct fs *fs, uint64_t ino)
{
    struct replay *r = fs->replay;

    if (!r || r->queue.n == 0)
        return false;
    for (struct replay_link *l = replay_queue_ends(&r->queue, ino); l; l = l->next_end) {
        const struct replay_item *i = l->item;

        if (i->done)
            continue;
        if (((i->kind == REPLAY_UNLINK || i->kind == REPLAY_RMDIR) && i->ino == ino) ||
            (i->kind == REPLAY_RENAME && i->other == ino))
            return true;
    }
    return false;
}

bool replay_has_told(struct fs *fs, uint64_t dir, int64_t rev)
{
    struct replay *r = fs->replay;
    struct replay_link *l = r->queue.n_names ? replay_queue_line(&r->queue, dir) : NULL;

    if (!r->running || replay__crew_is_gone(r) || atomic_load(&r->behind) || r->stock ||
        (atomic_load(&r->mail_bytes) && r->taken < rev - 1))
        return false;
    for (int i = 0; l && i < LINE_LOOK_MAX; i++, l = l->next)
        if (replay_item_changes_names(l->item))
            return l->item->rev >= rev;
    return !l;
}

double replay_directory_s(struct fs *fs, fuse_ino_t node)
{
    const struct inode *in =
        fs->keeps && !replica_is_reader(fs->replica) ? inode_find(fs, node) : NULL;

    if (in && in->name_kept) /* no LOOKUP would pass the gate before they are used */
        return 0;
    if (store_ino_kind(node) == STORE_DIR ? FAILPOINT("fs.directory.long")
                                          : FAILPOINT("fs.file.long"))
        return 60;
    return store_ino_kind(node) == STORE_DIR && !replay_moves_wait(fs) &&
                   clock_boottime_ns() >= fs->walks_again_ns && !kept_is_fenced(fs, node, NULL)
               ? DIRECTORY_S
               : 0;
}

bool replay_moves_wait(const struct fs *fs)
{
    return fs->replay && fs->replay->queue.n_moves > 0;
}

bool replay_is_moving(struct fs *fs, uint64_t dir)
{
    for (struct replay_link *l = replay_moves_wait(fs) ? replay_queue_ends(&fs->replay->queue, dir)
                                                       : NULL;
         l; l = l->next_end)
        if (replay_item_moves(l->item, dir))
            return true;
    return false;
}

bool replay_moves_in(struct fs *fs, uint64_t parent)
{
    struct replay_link *l =
        replay_moves_wait(fs) ? replay_queue_line(&fs->replay->queue, parent) : NULL;

    for (int i = 0; l && i < LINE_LOOK_MAX; i++, l = l->next)
        if (replay_item_moves(l->item, 0) &&
            (l->item->parent == parent || l->item->old_parent == parent))
            return true;
    return false;
}
