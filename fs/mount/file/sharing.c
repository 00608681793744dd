/* When a second member joins, the raft loop hears of it (sharing_hook) before that member can commit
 * anything. When the other members leave, their commits may still have to be applied here. So a
 * barrier is passed first. */
#include "fs/mount/file/sharing.h"

#include "fs/mount/file/inode.h"
#include "fs/mount/host/drops.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/wait/pending.h"
#include "store/base/failpoint.h"

/* The kernel takes an answer about attributes for old if a later request was answered before it. So the
 * size of before a commit, told to one process a moment ago, could outlive the new size that another one
 * asks for next. After this notification the kernel takes no answer to an earlier request any more.
 *
 * It also voids the answer to an lseek(2) that is on its way, which then goes by the old size. Such an lseek
 * can follow a commit of another member, or one under a lock (commit/locked_content.h). So these are left out. The
 * grant of a lock voids old answers by itself. */
static void forget_sizes(struct fs *fs, const struct store_change *changes, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (changes[i].op == STORE_EV_PUT && changes[i].is_local && !changes[i].fenced)
            drops_attributes(fs, changes[i].ino);
}

/* The kernel keeps attributes of directories for a moment, and does not see what other members do to them.
 * A new content of a file changes no directory. */
static void forget_directories(struct fs *fs, const struct store_change *changes, size_t n)
{
    uint64_t parent = 0;

    for (const struct store_change *c = changes; c < changes + n; c++) {
        if ((c->op == STORE_EV_PUT && !c->made) || c->op == STORE_WRITER_DONE)
            continue;
        if (store_ino_kind(c->ino) == STORE_DIR)
            kernel_drop_attributes(fs, c->ino);
        if (c->old_parent)
            kernel_drop_attributes(fs, c->old_parent);
        if (c->parent != parent)
            kernel_drop_attributes(fs, parent = c->parent);
    }
}

void sharing_changed(struct fs *fs, const struct store_change *changes, size_t n)
{
    forget_sizes(fs, changes, n);
    forget_directories(fs, changes, n);
}

/* Whether anybody else may change the tree. To the kernel, a client of this member is another member. */
static bool has_others(struct fs *fs)
{
    return fs_has_clients(fs) || !replica_alone(fs->replica) || replica_barrier_needed(fs->replica) || FAILPOINT("fs.shared");
}

static void sharing_alone(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)req, (void)rev, (void)ino, (void)data;
    fs->inodes->settling = false;
    if (err || has_others(fs)) /* the next sharing_follow begins anew */
        return;
    fs->shared = false;
    log_info("mount", "this member is alone");
}

void sharing_follow(struct fs *fs)
{
    bool others;

    if (!fs->initialized || fs->stage >= FS_STOPPING)
        return;
    others = has_others(fs);
    if (others == fs->shared)
        return;
    if (others) {
        fs->shared = true;
        log_info("mount", "there are other members: reads ask for the newest state");
    } else if (!fs->inodes->settling) {
        fs->inodes->settling = true;
        pending_barrier(fs, NULL, sharing_alone, NULL);
    }
}

void sharing_start(struct fs *fs)
{
    fs->shared = has_others(fs);
}

static void sharing_look(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)req, (void)err, (void)rev, (void)ino, (void)data;
    sharing_follow(fs);
}

void sharing_hook(struct fs *fs)
{
    pending_post(fs, sharing_look, NULL); /* out of memory: the next request looks */
}
