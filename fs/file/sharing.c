/* A second member joins: the raft loop hears of it (sharing_hook) before that member can commit
 * anything, since it has to get the log first. It wakes the FUSE loop, which makes the kernel drop
 * all attributes. The names were recalled before the member was added (recall_all in tree/recall.h).
 * If not, the kernel has to drop them all. One that is too old for that is never allowed to keep any.
 *
 * The other members leave: what they committed before may still have to be applied here. So a
 * barrier is passed first. */
#include "fs/file/sharing.h"

#include <unistd.h>

#include "fs/file/inode.h"
#include "fs/host/drops.h"
#include "fs/host/kernel.h"
#include "fs/wait/pending.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"

enum {
    CACHE_S = 10,         /* names and attributes in the kernel, where it is told of all changes */
    NOTIFY_INC_EPOCH = 8, /* FUSE_NOTIFY_INC_EPOCH of protocol 7.44, newer than the headers we build with */
};

/* The message to the kernel: struct fuse_out_header, and nothing behind it. */
struct notify_header {
    uint32_t len;
    int32_t error; /* the code of a notification */
    uint64_t unique;
};

/* Makes all names invalid that the kernel has. False: it is too old for that. */
static bool raise_epoch(struct fs *fs)
{
    const struct notify_header h = {.len = sizeof h, .error = NOTIFY_INC_EPOCH};

    return write(fuse_session_fd(fs->se), &h, sizeof h) == (ssize_t)sizeof h;
}

void sharing_forget_names(struct fs *fs, const char *why)
{
    if (atomic_load(&fs->inodes->recalls) && raise_epoch(fs))
        log_info("mount", "the kernel forgets all names, and unmounts what is mounted inside the tree: %s", why);
}

/* The kernel takes an answer about attributes for old if a later request was answered before it. So the
 * size of before a commit, told to one process a moment ago, could outlive the new size that another one
 * asks for next. After this notification the kernel takes no answer to an earlier request any more.
 *
 * It also voids the answer to an lseek(2) that is on its way, which then goes by the old size. Such an lseek
 * can follow a commit of another member, or one under a lock (commit/locked.h). So these are left out. The
 * grant of a lock voids old answers by itself. */
static void forget_sizes(struct fs *fs, const struct store_change *changes, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (changes[i].op == STORE_EV_PUT && changes[i].member == fs->member && !changes[i].unasked && !changes[i].fenced)
            drops_attributes(fs, changes[i].ino);
}

/* The kernel keeps attributes of directories for a moment, and does not see what other members do to them.
 * A new content of a file changes no directory. */
static void forget_directories(struct fs *fs, const struct store_change *changes, size_t n)
{
    uint64_t parent = 0;

    for (const struct store_change *c = changes; c < changes + n; c++) {
        if (c->op == STORE_EV_PUT && !c->made)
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
    for (size_t i = 0; i < n && atomic_load(&fs->inodes->recalls); i++)
        if (changes[i].unasked)
            drops_attributes(fs, changes[i].ino);
}

static void forget_attributes(struct fs *fs)
{
    struct inode *in, *tmp;

    HASH_ITER(hh, fs->inodes->by_node, in, tmp)
        kernel_drop_attributes(fs, in->node);
}

/* Whether anybody else may change the tree. To the kernel, a client of etcd's API is another member. */
static bool has_others(struct fs *fs)
{
    return fs->door || !replica_alone(fs->replica) || replica_barrier_needed(fs->replica) || FAILPOINT("fs.shared");
}

static void set_cache(struct fs *fs)
{
    fs->cache_s = !fs->shared && !fs->uncached && atomic_load(&fs->inodes->recalls) ? CACHE_S : 0;
}

static void sharing_grown(struct fs *fs)
{
    if (fs->cache_s > 0 && clock_boottime_ns() >= atomic_load(&fs->inodes->no_names_ns))
        sharing_forget_names(fs, "a second member joins");
    fs->shared = true;
    set_cache(fs);
    forget_attributes(fs);
    log_info("mount", "there are other members: reads ask for the newest state");
}

static void sharing_alone(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)req, (void)rev, (void)ino, (void)data;
    fs->inodes->settling = false;
    if (err || has_others(fs)) /* the next sharing_follow begins anew */
        return;
    fs->shared = false;
    set_cache(fs);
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
        sharing_grown(fs);
    } else if (!fs->inodes->settling) {
        fs->inodes->settling = true;
        pending_barrier(fs, NULL, sharing_alone, NULL);
    }
}

void sharing_start(struct fs *fs)
{
    fs->shared = has_others(fs);
}

void sharing_begin(struct fs *fs)
{
    atomic_store(&fs->inodes->recalls, raise_epoch(fs));
    set_cache(fs);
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
