/* How names are recalled:
 *   1. A worker thread finds the path of each inode, and sends it to a process of the replayer.
 *   2. That process makes a system call for which the kernel looks the name up again.
 *   3. The lookup is answered like any other one, with a timeout of 0. recall_grant notes that.
 *   4. A name that was not looked up has moved meanwhile, and is tried again. If that does not
 *      help, the kernel has to forget all names (sharing_forget_names).
 *
 * FUSE has a notification that expires a name. It is of no use here, since it waits for the lock
 * of the directory. A thread that waits there cannot be killed, and keeps /dev/fuse open. After
 * kill -9 the holder of the lock would wait for its answer for ever, and the mount would hang. */
#include "fs/tree/recall.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fs/file/sharing.h"
#include "fs/host/helper.h"
#include "fs/inotify/replay.h"
#include "fs/inotify/replayer.h"
#include "fs/wait/work.h"
#include "store/base/clock.h"

enum { TRIES_MAX = 3, ALL_MAX = 20000 /* more names would take longer than a guest waits */ };
#define JOIN_NS INT64_C(30000000000) /* a member is added in less than half of this */

struct batch {
    uint64_t *inos;
    size_t n, cap;
    struct waiter *waiters;
};

struct waiter {
    struct waiter *next;
    struct pending *pending;
};

struct recall {
    struct batch next;    /* waits for `running` to end */
    struct batch running; /* a worker thread reads its inodes */
    int tries;            /* of `running`; 0: no worker runs */
    int holds;
    atomic_bool recalls_all; /* recall_all has begun, and is not done */
};

static void batch_end(struct batch *b)
{
    while (b->waiters) {
        struct waiter *w = b->waiters;

        b->waiters = w->next;
        pending_finish(w->pending, 0, 0, 0);
        free(w);
    }
    free(b->inos);
    *b = (struct batch){0};
}

int recall_open(struct fs *fs)
{
    fs->recall = calloc(1, sizeof *fs->recall);
    return fs->recall ? 0 : QE_NOMEM;
}

void recall_close(struct fs *fs)
{
    if (fs->recall)
        free(fs->recall->next.inos);
    free(fs->recall);
    fs->recall = NULL;
}

double recall_grant(struct fs *fs, struct inode *in, const struct store_attr *attr, double keep_s)
{
    const struct recall *r = fs->recall;

    in->name_kept = keep_s > 0 && !attr->lease && !r->holds && !r->tries && !replay_is_behind(fs) &&
                    clock_boottime_ns() >= atomic_load(&fs->inodes->no_names_ns);
    return in->name_kept ? keep_s : 0;
}

void recall_hold(struct fs *fs, int change)
{
    fs->recall->holds += change;
}

/* ---- On a worker's thread ---- */

/* Waits for the next report of the process. */
static int await_report(int sock)
{
    struct replayer_report report;
    ssize_t n;

    do
        n = recv(sock, &report, sizeof report, 0);
    while (n < 0 && errno == EINTR);
    return n == sizeof report ? 0 : QE_IO;
}

/* Has the process look up the name of an inode. The loop will see whether that has worked. */
static int ask(int sock, struct store_reader *reader, const struct replayer_order *o, uint64_t ino)
{
    struct buf order = {0}, dir = {0}, name = {0};
    uint64_t parent = 0;
    int err = store_name(reader, ino, &parent, &name);

    if (!err)
        err = store_path(reader, parent, &dir);
    if (!err)
        err = buf_append(&order, o, sizeof *o);
    if (!err) /* the second directory and name are empty */
        err = buf_printf(&order, "%s%c%s%c%c%c", buf_cstr(&dir) + 1, 0, buf_cstr(&name), 0, 0, 0);
    if (!err && order.len > REPLAYER_ORDER_MAX)
        err = QE_NAMETOOLONG;
    if (!err && send(sock, order.data, order.len, MSG_NOSIGNAL) != (ssize_t)order.len)
        err = QE_IO;
    if (!err)
        err = await_report(sock);
    buf_fini(&order);
    buf_fini(&dir);
    buf_fini(&name);
    return err == QE_NOENT ? 0 : err;
}

static int run(struct fs *fs, struct store_reader *reader, void *data)
{
    const struct batch *b = data;
    struct replayer_order order = {.call = REPLAYER_LOOK_UP};
    char *minor;
    int sock = -1;
    int err = helpers_hire_for(fs->helpers, HELPER_REPLAYER, fs->opt->timeout_ms / 2, &sock);

    order.major = (uint32_t)strtoul(fs->dev, &minor, 10);
    order.minor = (uint32_t)strtoul(minor + 1, NULL, 10);
    if (!err)
        err = await_report(sock); /* its hello */
    for (size_t i = 0; !err && i < b->n; i++)
        err = work_stopping(fs) ? QE_SHUTDOWN : ask(sock, reader, &order, b->inos[i]);
    if (sock >= 0)
        close(sock);
    return err;
}

/* ---- On the loop ---- */

static bool is_kept(struct fs *fs, uint64_t ino)
{
    const struct inode *in = fs->cache_s > 0 ? inode_find(fs, ino) : NULL;

    return in && in->name_kept;
}

/* Leaves the inodes in the batch whose name the kernel still keeps. A file that was deleted
 * meanwhile has no path. The call that deleted it, or the replayer, takes its name away. */
static void sift(struct fs *fs, struct batch *b)
{
    struct store_attr attr;
    size_t left = 0;

    for (size_t i = 0; fs->stage != FS_STOPPED && i < b->n; i++)
        if (is_kept(fs, b->inos[i]) &&
            store_getattr(fs->reader, STORE_HEAD, b->inos[i], &attr) != QE_NOENT)
            b->inos[left++] = b->inos[i];
    b->n = left;
}

static void start(struct fs *fs);

static void on_run(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct recall *r = fs->recall;

    (void)req, (void)rev, (void)ino, (void)data;
    sift(fs, &r->running);
    if (r->running.n && !err && r->tries++ < TRIES_MAX) {
        work_start(fs, run, NULL, on_run, &r->running);
        return;
    }
    if (r->running.n)
        sharing_forget_names(fs, err ? qfs_strerror(err) : "the path cannot be followed");
    batch_end(&r->running);
    r->tries = 0;
    start(fs);
}

/* Begins with the next batch, unless one is running. */
static void start(struct fs *fs)
{
    struct recall *r = fs->recall;

    if (r->tries)
        return;
    sift(fs, &r->next);
    if (r->next.n == 0) {
        batch_end(&r->next);
        return;
    }
    r->running = r->next;
    r->next = (struct batch){0};
    r->tries = 1;
    work_start(fs, run, NULL, on_run, &r->running);
}

void recall_name(struct fs *fs, uint64_t ino)
{
    struct batch *b = &fs->recall->next;

    if (!is_kept(fs, ino))
        return;
    if (ARRAY_RESERVE(b->inos, b->cap, b->n + 1))
        sharing_forget_names(fs, qfs_strerror(QE_NOMEM));
    else
        b->inos[b->n++] = ino;
}

void recall_finish(struct fs *fs, fuse_req_t req, pending_settle_cb settle, void *data)
{
    struct recall *r = fs->recall;
    const bool idle = !r->tries && !r->next.n;
    struct waiter *w = idle ? NULL : malloc(sizeof *w);

    if (!w) {
        settle(fs, req, idle ? 0 : QE_NOMEM, 0, 0, data);
        return;
    }
    w->pending =
        pending_wait(fs, &(struct pending_call){.req = req, .settle = settle, .data = data});
    if (w->pending) {
        w->next = r->next.waiters;
        r->next.waiters = w;
    } else {
        free(w);
    }
    start(fs);
}

/* ---- A member joins ---- */

static void on_all_recalled(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                            void *data)
{
    (void)req, (void)rev, (void)ino, (void)data;
    if (err && fs->stage != FS_STOPPED)
        sharing_forget_names(fs, qfs_strerror(err));
    atomic_store(&fs->inodes->no_names_ns, clock_boottime_ns() + JOIN_NS);
    recall_hold(fs, -1);
    atomic_store(&fs->recall->recalls_all, false);
}

static void on_joining(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                       void *data)
{
    size_t n = 0;

    (void)req, (void)err, (void)rev, (void)ino, (void)data;
    if (fs->stage != FS_SERVING)
        return;
    recall_hold(fs, 1);
    for (const struct inode *in = fs->inodes->by_node; in; in = in->hh.next)
        n += is_kept(fs, in->node);
    if (n > ALL_MAX || (n && fs->opt->read_only)) { /* a read-only mount has no replayer */
        sharing_forget_names(fs, "a second member joins");
    } else {
        for (const struct inode *in = fs->inodes->by_node; in; in = in->hh.next)
            recall_name(fs, in->node);
    }
    recall_finish(fs, NULL, on_all_recalled, NULL);
}

bool recall_all(struct fs *fs)
{
    if (!atomic_load(&fs->inodes->recalls) || !replica_alone(fs->replica) ||
        clock_boottime_ns() + JOIN_NS / 2 < atomic_load(&fs->inodes->no_names_ns))
        return true;
    if (!atomic_exchange(&fs->recall->recalls_all, true) && pending_post(fs, on_joining, NULL))
        atomic_store(&fs->recall->recalls_all, false);
    return false;
}

/* ---- Files that are attached to a lease ---- */

static void on_attached(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                        void *data)
{
    struct batch *b = data;

    (void)req, (void)err, (void)rev, (void)ino;
    for (size_t i = 0; i < b->n; i++)
        recall_name(fs, b->inos[i]);
    batch_end(b);
    free(b);
    start(fs);
}

static bool attaches(const struct store_change *c)
{
    return c->leased && (c->op == STORE_EV_ATTRIB || (c->op == STORE_EV_PUT && !c->made));
}

void recall_changed(struct fs *fs, const struct store_change *changes, size_t n)
{
    struct batch *b;
    size_t count = 0;

    for (size_t i = 0; i < n; i++)
        count += attaches(&changes[i]);
    if (count == 0)
        return;
    b = calloc(1, sizeof *b);
    if (b)
        b->inos = calloc(count, sizeof *b->inos);
    for (size_t i = 0; b && b->inos && i < n; i++)
        if (attaches(&changes[i]))
            b->inos[b->n++] = changes[i].ino;
    if (b && b->inos && pending_post(fs, on_attached, b) == 0)
        return;
    sharing_forget_names(fs, qfs_strerror(QE_NOMEM));
    if (b)
        free(b->inos);
    free(b);
}
