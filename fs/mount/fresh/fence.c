#include "fs/mount/fresh/fence.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/file/kept.h"
#include "fs/mount/fresh/walk.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/inotify/replay.h"
#include "store/base/clock.h"

struct fence_wait {
    struct fence_wait *prev, *next; /* in fs->fences */
    struct pending *pending;
    fence_go_cb go;
    fuse_ino_t dir;
    pid_t tid;
    struct kept_fence fence; /* as it was when the request came */
    int64_t rev;             /* a revision after that of fence.index; 0: not known yet */
    bool only_reads;         /* the caller was seen in a call that locks no directory */
};

static void note_changer(struct fs *fs, uint64_t parent, struct store_bytes name, pid_t tid)
{
    struct inode *dir = inode_find(fs, parent);

    kept_take_name(fs, store_name_hash(parent, name.data, name.len));
    if (dir)
        dir->changer = tid;
}

/* The kernel changes the name only when the caller runs again. Others can know of the change
 * sooner, from a stream or from another member. A commit's name is in the kernel since its open. */
void fence_local(struct fs *fs, const struct store_command *cmd)
{
    const struct store_op *op = cmd->ops;

    if (!fs->keeps || !cmd->n_ops || !op->parent || op->kind == STORE_OP_COMMIT)
        return;
    note_changer(fs, op->parent, op->name, (pid_t)cmd->pid);
    if (op->parent2)
        note_changer(fs, op->parent2, op->name2, (pid_t)cmd->pid);
}

/* Whether only their timeout takes the wrong names away for sure. */
static bool ends_by_time(struct fs *fs, const struct fence_wait *w)
{
    struct inode *dir = inode_find(fs, w->dir);

    if (dir && dir->changer && (dir->changer == w->tid || !proc_exists(dir->changer)))
        dir->changer = 0; /* its call has returned */
    return w->fence.by_time || !dir || dir->changer || dir->untold;
}

static bool is_replayed(struct fs *fs, struct fence_wait *w)
{
    struct store_glance g;

    if (!w->rev && replica_reached(fs->replica) >= w->fence.index) {
        replica_glance(fs->replica, &g);
        w->rev = g.rev + 1;
    }
    return w->rev && replay_has_told(fs, w->dir, w->rev);
}

/* Such a caller may keep the replayer from the directory, and would wait for itself. A caller that
 * was killed may have left its call, and must not be looked at (host/proc.h). */
static bool may_hold_lock(struct fence_wait *w)
{
    struct proc_seen seen;

    if (w->only_reads)
        return false;
    if (!pending_is_awaited(w->pending))
        return true;
    seen = proc_see(w->tid);
    w->only_reads = seen.kind == PROC_CALL_OTHER && !seen.creates;
    return !w->only_reads && seen.kind != PROC_CALL_AWAKE;
}

static bool may_pass(struct fs *fs, struct fence_wait *w)
{
    const int64_t late_ns = clock_boottime_ns() - w->fence.names_ns;

    if (late_ns < 0)
        return is_replayed(fs, w) && !ends_by_time(fs, w);
    return late_ns >= KEPT_LATE_NS || is_replayed(fs, w) || (w->pending && may_hold_lock(w));
}

static void settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct fence_wait *w = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        w->go(req, w->dir);
    free(w);
}

static void begin_wait(fuse_req_t req, const struct fence_wait *want)
{
    struct fs *fs = fs_of(req);
    struct fence_wait *w = malloc(sizeof *w);
    struct pending *p;

    if (!w) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    *w = *want;
    p = pending_wait(fs, &(struct pending_call){.req = req, .settle = settle, .data = w});
    if (!p)
        return; /* the request was answered, and `settle` has freed `w` */
    w->pending = p;
    DL_APPEND(fs->fences, w);
}

void fence_pass(fuse_req_t req, fuse_ino_t node, fence_go_cb go)
{
    struct fs *fs = fs_of(req);
    struct fence_wait w = {.go = go, .dir = node, .tid = fuse_req_ctx(req)->pid};
    const bool is_fenced = store_ino_kind(node) == STORE_DIR && kept_is_fenced(fs, node, &w.fence);

    if (is_fenced)
        walk_fenced(req, w.fence.heard);
    if (is_fenced && !may_pass(fs, &w))
        begin_wait(req, &w);
    else
        go(req, node);
}

static void end_wait(struct fs *fs, struct fence_wait *w, int err)
{
    DL_DELETE(fs->fences, w);
    pending_finish(w->pending, err, 0, 0);
}

/* The replayer wakes the loop. An entry that changes nothing does not, so the loop also polls. */
int fence_tick(struct fs *fs)
{
    for (struct fence_wait *w = fs->fences, *next; w; w = next) {
        next = w->next;
        if (may_pass(fs, w))
            end_wait(fs, w, 0);
    }
    return fs->fences ? 1 : -1;
}

void fence_close(struct fs *fs)
{
    while (fs->fences)
        end_wait(fs, fs->fences, QE_SHUTDOWN);
}
