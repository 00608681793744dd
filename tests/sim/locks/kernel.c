/* What the mount's code for locks uses of libfuse, of /proc and of the file layer. Files have no
 * content here. The linker prefers these functions to the real ones. */
#include "locks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <utlist.h>

#include "fs/common/accounts.h"
#include "fs/mount/commit/commit.h"
#include "fs/mount/commit/locked_content.h"
#include "fs/mount/commit/section_commit.h"
#include "fs/mount/control/state.h"
#include "fs/mount/file/holder.h"
#include "fs/mount/file/kept.h"
#include "fs/mount/file/noted.h"
#include "fs/mount/file/size.h"
#include "fs/mount/host/drops.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/inotify/replay.h"
#include "fs/mount/wait/work.h"
#include "fs/mount/wait/pending.h"
#include "fs/service/reserve.h"
#include "store/base/clock.h"

/* ---- libfuse, and the wake-up of the loop ---- */

#undef fuse_reply_err /* of fs.h, whose failure_reply ends here */
int fuse_reply_err(fuse_req_t req, int error)
{
    if (!error && req->d->is_frozen)
        world_fail(req->p->m, "a call succeeds after the notebook is frozen");
    programs_answer(req, req->d->is_frozen ? ECONNABORTED : error);
    return 0;
}

const struct fuse_ctx *fuse_req_ctx(fuse_req_t req)
{
    return &req->ctx;
}

void *fuse_req_userdata(fuse_req_t req)
{
    return &req->d->fs;
}

void fuse_req_interrupt_func(fuse_req_t req, fuse_interrupt_func_t func, void *data)
{
    req->interrupt = func;
    req->interrupt_data = data;
}

int eventfd_write(int fd, eventfd_t value)
{
    (void)fd, (void)value;
    daemon_wake(world_member());
    return 0;
}

/* ---- Processes: each has one id for all its threads ---- */

void proc_begin_request(pid_t tid)
{
    (void)tid;
}

void proc_end_request(void)
{
}

bool proc_is_dying(pid_t tid)
{
    return program_of(tid)->is_dying;
}

bool proc_is_asked_to_end(pid_t tid)
{
    return proc_is_dying(tid);
}

bool proc_is_exiting(pid_t tid)
{
    (void)tid;
    return false;
}

pid_t proc_tgid(pid_t tid)
{
    return tid;
}

bool proc_exists(pid_t tgid)
{
    return tgid != 0;
}

struct proc_id proc_identify(pid_t tid)
{
    return (struct proc_id){.tgid = tid};
}

void proc_comm(pid_t pid, char out[16])
{
    (void)pid;
    out[0] = 0;
}

bool proc_login(pid_t pid, uid_t *out)
{
    (void)pid, (void)out;
    return false;
}

bool accounts_name(uid_t uid, char out[ACCOUNTS_NAME_SIZE])
{
    (void)uid, (void)out;
    return false;
}

/* ---- Open files ---- */

void kernel_mount(struct daemon *d)
{
    d->fs.control = world_alloc(sizeof *d->fs.control);
    d->fs.inodes = world_alloc(sizeof *d->fs.inodes);
    for (unsigned i = 0; i < FILES; i++) {
        struct inode *in = d->files[i] = world_alloc(sizeof *in);

        in->node = in->ino = (100 + i) * 4 + STORE_FILE;
        HASH_ADD(hh, d->fs.inodes->by_node, node, sizeof in->node, in);
    }
}

static struct handle *handle_for(struct daemon *d, const struct program *p)
{
    struct handle *h = world_alloc(sizeof *h);

    *h = (struct handle){.fs = &d->fs, .in = d->files[p->file], .refs = 1, .tgid = p->pid};
    DL_APPEND(h->in->handles, h);
    return h;
}

struct handle *kernel_open(struct daemon *d, const struct program *p)
{
    struct handle *h = handle_for(d, p);
    struct note *n = note_new(d->fs.notebook);

    n->opened_ns = clock_boottime_ns();
    note_publish(n, noted_file_begin(h, n));
    return h;
}

/* As linger/revive.c does. */
struct handle *kernel_revive(struct daemon *d, const struct program *p, struct note *n)
{
    struct handle *h = handle_for(d, p);

    h->note = n;
    n->object = (uintptr_t)h;
    n->bits |= NOTE_SERVED;
    return h;
}

struct inode *inode_find(struct fs *fs, uint64_t node)
{
    struct inode *in;

    HASH_FIND(hh, fs->inodes->by_node, &node, sizeof node, in);
    return in;
}

void handle_lose_lock(struct handle *h)
{
    h->lock_lost = true;
}

void handle_ref(struct handle *h)
{
    h->refs++;
}

void handle_unref(struct handle *h)
{
    if (--h->refs)
        return;
    if (h->n_locks)
        world_fail(NULL, "an open file is freed with its locks");
    DL_DELETE(h->in->handles, h);
    free(h);
}

struct handle *handle_first(const struct inode *in)
{
    return in->handles;
}

struct handle *handle_next(const struct handle *h)
{
    return h->next;
}

struct commit {
    struct fs *fs;
    commit_then_cb done;
    void *data;
};

static void committed(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    const struct commit c = *(struct commit *)data;

    (void)req, (void)rev, (void)ino;
    free(data);
    c.done(fs, c.data, err);
}

/* Sometimes there is something to commit. That is a command which needs room on the disk. */
void locked_commit_edits(struct handle *h, const struct section *ending, bool closes,
                         commit_then_cb done, void *data)
{
    const struct store_op op = {
        .kind = STORE_OP_SETATTR, .ino = STORE_ROOT_INO, .valid = STORE_ATTR_MODE, .mode = 0755};
    struct commit *c;

    (void)ending, (void)closes;
    if (world.healed || world_chance(700)) {
        done(h->fs, data, 0);
        return;
    }
    c = world_alloc(sizeof *c);
    *c = (struct commit){h->fs, done, data};
    pending_submit(h->fs, &(struct store_command){.comm = "", .ops = &op, .n_ops = 1},
                   &(struct pending_call){.settle = committed, .data = c});
}

void section_begin(struct fs *fs, struct section *s)
{
    s->number = ++fs->inodes->n_sections;
}

void section_end(struct fs *fs, struct section *s)
{
    (void)fs;
    s->number = 0;
}

/* No program here writes to another file than the locked one. */
void section_commit(struct fs *fs, struct section_call c, commit_then_cb then, void *data)
{
    (void)c;
    then(fs, data, 0);
}

bool kernel_is_loop(void)
{
    return true;
}

void inode_unused(struct fs *fs, struct inode *in)
{
    (void)fs, (void)in;
}

bool holder_is_shared_reader(const struct handle *h)
{
    (void)h;
    return false; /* no file here has a content */
}

void cursor_outdate(struct handle *h)
{
    (void)h;
}

void kept_take_attributes(struct fs *fs, uint64_t node)
{
    (void)fs, (void)node;
}

void kernel_drop_attributes(struct fs *fs, fuse_ino_t node)
{
    (void)fs, (void)node;
}

/* ---- What only files with a content need ---- */

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* clang-format off */
#define NEVER { world_fail(NULL, "simulator: %s is called", __func__); }
void commit_create(struct handle *h, commit_then_cb then, void *data) NEVER
void commit_idle(struct handle *h) NEVER
void drops_file(struct fs *fs, fuse_ino_t node) NEVER
void draft_lose(struct handle *h, int err) NEVER
void handle_check(struct fs *fs, uint64_t node) NEVER
const struct file_lock *holder_lock_of(const struct handle *h) NEVER
const struct file_lock *holder_locks(const struct inode *in) NEVER
bool kernel_drop_file(struct fs *fs, fuse_ino_t node) NEVER
bool locked_has_lost(const struct inode *in, pid_t session) NEVER
void replay_size(struct fs *fs, fuse_ino_t node, int wait_ms, replay_size_cb done, void *data) NEVER
bool section_has_holder(const struct section *s, pid_t tid) NEVER
bool size_is_taken(struct inode *in, int64_t committed) NEVER
void size_taken(struct inode *in, uint64_t doubts) NEVER
void work_start(struct fs *fs, work_run_cb run, fuse_req_t req, pending_settle_cb settle, void *data) NEVER

/* ---- The quota: no command here makes the tree grow ---- */

int64_t reserve_growth(struct store_reader *, const struct store_command *)
{
    return 0;
}

int reserve_for_command(struct replica *, _Atomic int64_t *, int64_t)
{
    return 0;
}
