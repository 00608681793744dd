#include "tests/unit/fs/files.h"

#include <fcntl.h>
#include <string.h>

#include "fs/mount/file/loss.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/inotify/replay.h"
#include "fs/mount/tree/tree.h"

struct sent sent[SENT_MAX];
size_t n_sent, n_arrived;
struct kit *kit;
struct fs fs;
static struct fs_options opt;
static int replica; /* only its address counts */

void __wrap_pending_submit(struct fs *f, struct store_command *cmd,
                           const struct pending_call *call);
int __wrap_fuse_reply_err(fuse_req_t req, int err);
int __wrap_fuse_reply_write(fuse_req_t req, size_t count);
const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req);
void *__wrap_fuse_req_userdata(fuse_req_t req);
int __wrap_fuse_req_getgroups(fuse_req_t req, int size, gid_t list[]);
int __wrap_replica_writable(struct replica *r);
void __wrap_replica_glance(struct replica *r, struct store_glance *out);
void __wrap_replay_committed(struct fs *f, const struct replay_commit *commit);
bool __wrap_replay_keeps_close(struct fs *f, struct replay_commit *commit);
int64_t __wrap_replay_telling(struct fs *f, uint64_t ino);
void __wrap_pending_submit_patiently(struct fs *f, struct store_command *cmd);
pid_t __wrap_proc_session(pid_t tid);
pid_t __wrap_proc_tgid(pid_t tid);
bool __wrap_proc_is_in(pid_t tid, pid_t tgid);
bool __wrap_proc_has_threads(pid_t tid);
int __wrap_unseen_admit_writer(struct fs *f, const struct fuse_ctx *ctx);
bool __wrap_proc_descends(pid_t tid, pid_t tgid);
void __wrap_flock_fence(const struct handle *h, struct store_op *op);

void __wrap_pending_submit(struct fs *f, struct store_command *cmd, const struct pending_call *call)
{
    struct store_command stamped = *cmd, stamp = kit_command(kit, cmd->ops, cmd->n_ops);

    (void)f;
    assert_true(n_sent < SENT_MAX);
    stamped.session = stamp.session;
    stamped.seq = stamp.seq;
    stamped.acked = stamp.acked;
    stamped.member = stamp.member;
    sent[n_sent].call = *call;
    assert_int_equal(store_command_encode(&stamped, &sent[n_sent++].bytes), 0);
}

int __wrap_fuse_reply_err(fuse_req_t req, int err)
{
    struct asker *a = (struct asker *)req;

    assert_int_equal(a->told, UNANSWERED);
    a->told = err;
    return 0;
}

int __wrap_fuse_reply_write(fuse_req_t req, size_t count)
{
    (void)count;
    return __wrap_fuse_reply_err(req, 0);
}

const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req)
{
    return &((struct asker *)req)->ctx;
}

void *__wrap_fuse_req_userdata(fuse_req_t req)
{
    (void)req;
    return &fs;
}

int __wrap_fuse_req_getgroups(fuse_req_t req, int size, gid_t list[])
{
    (void)req, (void)size, (void)list;
    return 0;
}

int __wrap_replica_writable(struct replica *r)
{
    (void)r;
    return 0;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    store_glance(kit->s, out);
}

void __wrap_replay_committed(struct fs *f, const struct replay_commit *commit)
{
    (void)f;
    if (commit->close)
        __wrap_fuse_reply_err(commit->close, 0);
}

bool __wrap_replay_keeps_close(struct fs *f, struct replay_commit *commit)
{
    (void)f, (void)commit;
    return false;
}

int64_t __wrap_replay_telling(struct fs *f, uint64_t ino)
{
    (void)f, (void)ino;
    return 0;
}

void __wrap_pending_submit_patiently(struct fs *f, struct store_command *cmd)
{
    (void)f;
    assert_int_equal(cmd->ops->flags, STORE_FINISHED);
}

pid_t __wrap_proc_session(pid_t tid)
{
    return tid / 100 * 100;
}

pid_t __wrap_proc_tgid(pid_t tid)
{
    return tid / 10 * 10;
}

bool __wrap_proc_is_in(pid_t tid, pid_t tgid)
{
    return __wrap_proc_tgid(tid) == tgid;
}

int __wrap_unseen_admit_writer(struct fs *, const struct fuse_ctx *)
{
    return 0;
}

bool __wrap_proc_has_threads(pid_t tid)
{
    return tid % 10;
}

bool __wrap_proc_descends(pid_t tid, pid_t tgid)
{
    return __wrap_proc_is_in(tid == CHILD ? MAKER : tid, tgid) || __wrap_proc_is_in(tid, tgid);
}

void __wrap_flock_fence(const struct handle *h, struct store_op *op)
{
    (void)h, (void)op;
}

int setup(void **state)
{
    void *made = NULL;

    if (kit_setup(&made))
        return -1;
    *state = kit = made;
    n_sent = n_arrived = 0;
    memset(&fs, 0, sizeof fs);
    fs.opt = &opt;
    kernel_loop_begins();
    fs.replica = (struct replica *)&replica;
    fs.reader = kit->r;
    return inode_open_table(&fs);
}

int teardown(void **state)
{
    assert_int_equal(n_arrived, n_sent);
    assert_null(fs.inodes->waiters);
    for (size_t i = 0; i < n_sent; i++)
        buf_fini(&sent[i].bytes);
    memset(sent, 0, sizeof sent);
    loss_close(&fs);
    assert_int_equal(atomic_load(&fs.n_open), 0);
    assert_int_equal(atomic_load(&fs.n_dirty), 0);
    assert_int_equal(atomic_load(&fs.dirty_bytes), 0);
    assert_int_equal(atomic_load(&fs.inodes->content_bytes), 0);
    inode_close_table(&fs);
    return kit_teardown(state);
}

/* ---- What tests call ---- */

fuse_req_t request(struct asker *a, pid_t tid, uid_t uid)
{
    *a = (struct asker){.ctx = {.pid = tid, .uid = uid, .gid = uid}, .told = UNANSWERED};
    return (fuse_req_t)a;
}

struct handle *create_by(pid_t tid, uid_t uid, const char *name, int flags)
{
    const struct store_op op = {.parent = ROOT, .mode = 0644, .uid = uid, .gid = uid};
    struct inode *in = inode_add(&fs, kit_ino(kit, STORE_FILE));
    struct handle *h;
    struct asker a;

    assert_int_equal(file_create_pending(request(&a, tid, uid), in, &op, name, flags | O_CREAT, &h),
                     0);
    return h;
}

struct handle *create(const char *name)
{
    return create_by(MAKER, 0, name, O_WRONLY);
}

struct handle *open_node(uint64_t node, pid_t tid, int flags)
{
    const struct fuse_ctx ctx = {.pid = tid};
    struct handle *h;

    assert_int_equal(file_open_handle(&fs, inode_add(&fs, node), flags, &ctx, false, &h), 0);
    return h;
}

struct handle *open_name(const char *name, pid_t tid, int flags)
{
    return open_node(kit_lookup(kit, STORE_HEAD, ROOT, name), tid, flags);
}

void write_at(struct handle *h, off_t off, const char *text)
{
    assert_int_equal(draft_write(h, text, strlen(text), off), 0);
}

void expect_read(struct handle *h, off_t off, size_t size, const char *text)
{
    const void *data;
    size_t len;

    assert_int_equal(cursor_read(h, size, off, &data, &len), 0);
    assert_int_equal(len, strlen(text));
    assert_memory_equal(data, text, len);
}

void arrives(int err, int64_t rev, uint64_t ino)
{
    const struct pending_call *c = &sent[n_arrived++].call;
    bool done = c->req && c->done && !(err && err == c->undecided);

    if (done)
        c->done(c->req, err, ino, c->arg);
    c->settle(&fs, done ? NULL : c->req, err, rev, ino, c->data);
}

void is_applied(void)
{
    const struct buf *b = &sent[n_arrived].bytes;

    assert_true(n_arrived < n_sent);
    assert_int_equal(kit_apply_encoded(kit, &(struct store_bytes){b->data, b->len}, 1), 0);
    arrives(kit->res.err, kit->res.rev, kit->res.ino);
}

void is_refused(int err)
{
    assert_true(n_arrived < n_sent);
    arrives(err, 0, 0);
}

int fsync_now(struct handle *h)
{
    struct asker a;

    commit_fsync(request(&a, h->tid, h->uid), h);
    while (n_arrived < n_sent)
        is_applied();
    return a.told;
}

void close_file(struct handle *h)
{
    h->released = true;
    commit_abandon(h);
    handle_unref(h);
}

void expect_content(const char *name, const char *text)
{
    kit_assert_content(kit, STORE_HEAD, kit_lookup(kit, STORE_HEAD, ROOT, name), text);
}
