/* The requests of flock(2) and fcntl(2).
 *
 * Taking a lock:
 *   1. A new file is committed first, so that two members that lock it lock the same inode. If the
 *      owner turns an exclusive lock into a shared one, what he wrote is committed: others may read
 *      from then on.
 *   2. The cluster is asked for the lock (locks.h). That takes as long as it takes. Any signal ends
 *      the wait with EINTR. For a range the cluster is asked first whether it was granted in the
 *      meantime (locks_leave), since POSIX wants a call that ends with EINTR to have changed
 *      nothing.
 *   3. When the lock is granted, this member has all that was committed before. The owner's open
 *      files go on with the newest content, and the kernel gets its size (granted.h).
 *
 * Releasing a lock: what the owner wrote is committed, the lock is given back, the caller is
 * answered.
 *
 * Each inode has a list of the locks that are held on it (flock_held.c). It tells a close which
 * locks it ends, and who is affected when the session lapses. If two threads of a process lock and
 * unlock the same bytes at once, the list may have more than the store for a moment, but never
 * less. */
#include "fs/mount/commit/flock_parts.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <utlist.h>

#include "fs/mount/commit/commit.h"
#include "fs/mount/commit/granted.h"
#include "fs/mount/commit/locked.h"
#include "fs/mount/file/kept.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/wait/pending.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/failpoint.h"

enum { IDLE_COMMIT_MS = 1000, SIGNAL_LOOK_MS = 100 };

static struct lock_table *table_of(struct fs *fs)
{
    if (!fs->locks) {
        fs->locks = calloc(1, sizeof *fs->locks);
        locks_set_lapse(fs, flock__lapsed);
    }
    return fs->locks;
}

/* ---- Asking ---- */

/* A range that is given up although the cluster has not answered: its caller was killed, or the
 * time was up. */
struct given_up {
    struct handle *h; /* a reference */
    uint64_t owner;
    int64_t start, end;
};

/* QE_STALE: the range had been granted. So what its owner held of it before has gone back with it,
 * and is lost. */
static void given_up_settled(struct fs *fs, void *data, int err)
{
    struct given_up *g = data;
    struct file_lock *l = err == QE_STALE ? flock__range(g->h, g->owner, g->start, g->end) : NULL;

    (void)fs;
    for (; l; l = flock__next_range(l->next, g->owner, g->start, g->end))
        flock__lose(l->h);
    handle_unref(g->h);
    free(g);
}

/* Withdraws the request for the lock. */
static void asking_withdraw(struct file_lock *l)
{
    struct lock *lock = l->lock;
    struct given_up *g;

    l->lock = NULL;
    if (!lock)
        return;
    g = l->whole ? NULL : malloc(sizeof *g);
    if (g) {
        *g = (struct given_up){l->h, l->owner, l->start, l->end};
        handle_ref(l->h);
    }
    locks_drop(l->fs, lock, g ? given_up_settled : NULL, g);
}

static void asking_free(struct file_lock *l)
{
    struct handle *h = l->h;

    DL_DELETE(l->fs->locks->asking, l);
    free(l->spare);
    free(l);
    handle_unref(h);
}

/* Takes the request away, to answer it. NULL: it was answered before. */
static fuse_req_t asking_take(struct file_lock *l)
{
    fuse_req_t req = l->req;

    l->req = NULL;
    if (l->signal_ns)
        l->fs->locks->n_signals--;
    l->signal_ns = 0;
    if (req)
        fuse_req_interrupt_func(req, NULL, NULL);
    return req;
}

static void asking_answer(struct file_lock *l, int error)
{
    fuse_req_t req = asking_take(l);

    if (req)
        fuse_reply_err(req, error);
}

/* Ends a request that is not decided yet. While it waits for a commit, it is answered here and
 * freed by asking_ready. */
void flock__asking_end(struct file_lock *l, int error)
{
    bool asked = l->lock != NULL;

    asking_withdraw(l);
    asking_answer(l, error);
    if (asked)
        asking_free(l);
}

/* Takes the flock that the open file holds off the list. NULL: it holds none. */
static struct lock *take_whole(const struct handle *h)
{
    struct file_lock *old = flock__whole(h);
    struct lock *lock = old ? old->lock : NULL;

    if (old)
        flock__unhold(old);
    return lock;
}

/* An answer with an older size may still be on its way to the kernel. The kernel could take it in
 * place of the answer that an lseek(2) of the new holder waits for. A drop voids such answers. It
 * would void those for other holders, too: so it is left out where the size is the same. */
static void void_old_sizes(struct fs *fs, struct inode *in)
{
    struct store_attr attr = {0};

    kept_take_attributes(fs, in->node);
    (void)store_getattr(fs->reader, STORE_HEAD, in->ino, &attr); /* of a deleted file any size will do */
    for (const struct inode *node = !in->locks || attr.size != in->granted_size ? in : NULL; node; node = node->next_alias)
        kernel_drop_attributes(fs, node->node);
    in->granted_size = attr.size;
}

/* The lock is held from here on. */
static void asking_granted(struct file_lock *l)
{
    struct handle *h = l->h;
    struct inode *in = flock__inode(h);
    fuse_req_t req = asking_take(l);
    struct lock *other;

    void_old_sizes(l->fs, in);
    if (!l->whole)
        flock__cut(in, l->owner, l->start, l->end, &l->spare);
    other = l->whole ? take_whole(h) : NULL;
    if (other) /* another thread has locked the same open file meanwhile: an owner has one flock */
        locks_forget(other);
    DL_DELETE(l->fs->locks->asking, l);
    free(l->spare);
    l->spare = NULL;
    l->asking = false;
    l->granted_ns = clock_boottime_ns();
    flock__hold(l, in);
    flock__move_handles(l);
    if (req && granted_answer(req, h) == -ENOENT) {
        if (l->whole)
            locks_drop(l->fs, l->lock, NULL, NULL);
        else
            locks_unrange(l->fs, l->ino, l->owner, l->start, l->end, NULL, NULL);
        flock__unhold(l);
        flock__unheld(h->fs, in);
    }
    handle_unref(h); /* RELEASE ends the lock before the open file is freed */
}

/* SQLite only says "disk I/O error", so the log says once what to do. */
static void explain_read_only(struct fs *fs)
{
    if (!fs->locks->told_read_only)
        log_warn("lock", "a read-only reader takes no locks, not even to read: give such a program a revision, as in "
                         "sqlite3 'file:MOUNTPOINT/.quorum/at/head/FILE?immutable=1'");
    fs->locks->told_read_only = true;
}

static void asking_done(struct fs *fs, void *data, int err, int64_t token)
{
    struct file_lock *l = data;

    (void)token;
    if (err == QE_ROFS && !l->whole && !l->exclusive)
        explain_read_only(fs);
    if (!l->whole && err != QE_TIMEDOUT)
        l->lock = NULL; /* freed by locks.c */
    if (!err) {
        asking_granted(l);
        return;
    }
    if (!l->whole && err == QE_TIMEDOUT)
        asking_withdraw(l);
    if (err == QE_TIMEDOUT && l->wait && l->signal_ns)
        err = QE_INTR; /* a signal has ended the wait */
    asking_answer(l, fs_errno(err));
    asking_free(l);
}

static void ask_now(struct file_lock *l)
{
    static const struct lock_calls calls = {.done = asking_done, .lost = flock__whole_lost};
    const struct lock_want want = {.class = l->whole ? STORE_LOCK_WHOLE : STORE_LOCK_RANGE, .ino = l->ino, .owner = l->owner, .exclusive = l->exclusive,
                                   .wait = l->wait, .first = l->start, .last = l->end, .uid = l->uid, .gid = l->gid, .pid = l->pid, .instead_of = l->whole ? take_whole(l->h) : NULL};

    l->lock = locks_ask(l->fs, &want, &calls, l);
}

/* What had to be committed first is. */
static void asking_ready(struct fs *fs, void *data, int err)
{
    struct file_lock *l = data;

    (void)fs;
    l->ino = l->h->in->ino;
    if (!err && l->req)
        ask_now(l);
    if (l->lock)
        return;
    asking_answer(l, fs_errno(err ? err : QE_NOMEM));
    asking_free(l);
}

static bool gives_up_exclusive(const struct file_lock *want)
{
    struct file_lock *l;

    if (want->exclusive)
        return false;
    if (want->whole) {
        l = flock__whole(want->h);
        return l && l->exclusive;
    }
    for (l = flock__range(want->h, want->owner, want->start, want->end); l; l = flock__next_range(l->next, want->owner, want->start, want->end))
        if (l->exclusive)
            return true;
    return false;
}

/* libfuse calls this with locks of its own held, on the FUSE loop. */
static void asking_interrupted(fuse_req_t req, void *data)
{
    struct file_lock *l = data;

    (void)req;
    if (!l->signal_ns)
        l->fs->locks->n_signals++;
    l->signal_ns = clock_boottime_ns();
    l->fs->locks->look = true;
}

/* Takes `l` over. */
static void ask(fuse_req_t req, struct file_lock *l, bool wait)
{
    l->spare = l->whole ? NULL : calloc(1, sizeof *l->spare);
    if (!l->whole && !l->spare) {
        fuse_reply_err(req, ENOMEM);
        free(l);
        return;
    }
    l->asking = true;
    l->wait = wait;
    l->req = req;
    l->uid = fuse_req_ctx(req)->uid;
    l->gid = fuse_req_ctx(req)->gid;
    handle_ref(l->h);
    DL_PREPEND(l->fs->locks->asking, l);
    fuse_req_interrupt_func(req, asking_interrupted, l);
    if (l->h->in->creation)
        commit_create(l->h, asking_ready, l);
    else if (gives_up_exclusive(l))
        locked_commit(l->h, asking_ready, l);
    else
        asking_ready(l->fs, l, 0);
}

/* Whether a signal ends the request. A lock that others hold is not waited for any longer. While
 * nobody knows yet, the answer has SIGNAL_LOOK_MS to come. A caller that does not want to wait is
 * only given up when it is being killed. */
static bool signal_counts(const struct file_lock *l, int64_t now)
{
    if (l->wait && ((l->lock && locks_is_queued(l->lock)) || now - l->signal_ns >= SIGNAL_LOOK_MS * INT64_C(1000000)))
        return true;
    return proc_is_dying(fuse_req_ctx(l->req)->pid);
}

static void asking_signalled(struct file_lock *l)
{
    if (l->whole || !l->lock || proc_is_dying(fuse_req_ctx(l->req)->pid))
        flock__asking_end(l, EINTR);
    else
        locks_leave(l->lock);
}

void flock_look(struct fs *fs)
{
    int64_t now;

    if (!fs->locks || !fs->locks->look)
        return;
    fs->locks->look = false;
    now = clock_boottime_ns();
    for (struct file_lock *l = fs->locks->asking, *next; l; l = next) {
        next = l->next;
        if (l->req && l->signal_ns && signal_counts(l, now))
            asking_signalled(l);
    }
}

/* ---- Releasing ---- */

struct release {
    fuse_req_t req;
    struct handle *h;   /* a reference */
    bool whole, exclusive;
    uint64_t owner;
    int64_t start, end;
    pid_t pid;
    struct file_lock *spare; /* owned; for what is cut in two */
    int err;
};

/* The release has failed, since the cluster has too many locks to make two ranges of one. The range
 * is held as before. */
static void hold_again(struct fs *fs, const struct release *r)
{
    struct inode *in = flock__inode(r->h);
    struct file_lock *l = calloc(1, sizeof *l);

    if (!l) {
        log_error("lock", "out of memory: a lock of inode %llu stays until this member is unmounted", (unsigned long long)r->h->in->ino);
        return;
    }
    *l = (struct file_lock){.fs = fs, .h = r->h, .ino = in->ino, .exclusive = r->exclusive, .owner = r->owner, .start = r->start, .end = r->end, .pid = r->pid};
    flock__hold(l, in);
}

static void released(struct fs *fs, void *data, int err)
{
    struct release *r = data;

    if (err == QE_NOLOCK && !r->h->lock_lost)
        hold_again(fs, r);
    fuse_reply_err(r->req, fs_errno(r->err ? r->err : err));
    handle_unref(r->h);
    free(r->spare);
    free(r);
}

static void release_now(struct fs *fs, void *data, int err)
{
    struct release *r = data;
    struct inode *in = flock__inode(r->h);
    struct file_lock *l = r->whole ? flock__whole(r->h) : flock__range(r->h, r->owner, r->start, r->end);

    r->err = err ? err : r->h->failed;
    if (!l) { /* another thread has released it meanwhile */
        released(fs, r, 0);
        return;
    }
    if (r->whole) {
        locks_drop(fs, l->lock, released, r);
        flock__unhold(l);
    } else {
        r->exclusive = l->exclusive;
        r->pid = l->pid;
        err = locks_unrange(fs, l->ino, r->owner, r->start, r->end, released, r);
        if (err) {
            released(fs, r, err);
            return;
        }
        flock__cut(in, r->owner, r->start, r->end, &r->spare);
    }
    flock__unheld(fs, in);
}

/* Commits what the owner wrote to the file, then releases. */
static void release(fuse_req_t req, const struct file_lock *what)
{
    struct release *r;

    if (!(what->whole ? flock__whole(what->h) : flock__range(what->h, what->owner, what->start, what->end))) {
        fuse_reply_err(req, 0);
        return;
    }
    r = calloc(1, sizeof *r);
    if (r && !what->whole)
        r->spare = calloc(1, sizeof *r->spare);
    if (!r || (!what->whole && !r->spare)) {
        free(r);
        fuse_reply_err(req, ENOMEM);
        return;
    }
    r->req = req;
    r->h = what->h;
    r->whole = what->whole;
    r->owner = what->owner;
    r->start = what->start;
    r->end = what->end;
    handle_ref(r->h);
    locked_commit(r->h, release_now, r);
}

bool flock_wants_flush(const struct fs *fs)
{
    return fs->locks && fs->locks->ranges_used;
}

bool flock_any(const struct fs *fs)
{
    return fs->locks && fs->locks->n_held;
}

bool flock_has_ranges(const struct handle *h, uint64_t owner)
{
    return flock__range(h, owner, 0, INT64_MAX) != NULL;
}

void flock_drop_ranges(struct handle *h, uint64_t owner, locks_settle_cb settle, void *data)
{
    struct file_lock *l = flock__range(h, owner, 0, INT64_MAX), *no_spare = NULL;
    struct inode *in = l ? l->in : NULL;
    int err = l ? locks_unrange(h->fs, l->ino, owner, 0, INT64_MAX, settle, data) : 0;

    if (!l || err) {
        settle(h->fs, data, err);
        return;
    }
    flock__cut(in, owner, 0, INT64_MAX, &no_spare); /* the whole range never splits a lock */
    flock__unheld(h->fs, in);
}

/* Ranges are left here if no FLUSH has told of the close, as for readers, or if they belong to the
 * open file (F_OFD_SETLK). */
void flock_drop_file(struct handle *h)
{
    struct inode *in = h->n_locks ? flock__inode(h) : NULL;

    if (h->poll)
        fuse_pollhandle_destroy(h->poll);
    h->poll = NULL;
    for (struct file_lock *l = in ? in->locks : NULL, *next; l; l = next) {
        next = l->next;
        if (l->h != h)
            continue;
        if (l->whole)
            locks_drop(h->fs, l->lock, NULL, NULL);
        else if (locks_unrange(h->fs, l->ino, l->owner, l->start, l->end, NULL, NULL))
            log_error("lock", "out of memory: a lock of inode %llu stays until this member is unmounted", (unsigned long long)l->ino);
        flock__unhold(l);
    }
    if (in)
        flock__unheld(h->fs, in);
}

/* ---- Requests ---- */

/* NULL: replied. */
static struct file_lock *lock_new(fuse_req_t req, const struct fuse_file_info *fi)
{
    struct handle *h = (struct handle *)(uintptr_t)fi->fh;
    struct file_lock *l;

    if (flock_lost(h)) {
        fuse_reply_err(req, ESTALE);
        return NULL;
    }
    l = table_of(h->fs) ? calloc(1, sizeof *l) : NULL;
    if (!l) {
        fuse_reply_err(req, ENOMEM);
        return NULL;
    }
    l->fs = h->fs;
    l->h = h;
    l->owner = fi->lock_owner;
    l->pid = fuse_req_ctx(req)->pid;
    return l;
}

/* The owner of a flock is the open file, whoever has descriptors of it. So each open file gets a
 * number of its own. Asking for the other kind gives the old lock up first, as flock(2) says;
 * asking for the same kind changes nothing. */
void flock_set(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, int op)
{
    struct file_lock *l = lock_new(req, fi);
    const struct file_lock *held;

    (void)node;
    if (!l)
        return;
    if (!l->h->lock_owner)
        l->h->lock_owner = ++l->fs->locks->last_owner;
    l->whole = true;
    l->owner = l->h->lock_owner;
    l->end = INT64_MAX;
    l->exclusive = (op & ~LOCK_NB) == LOCK_EX;
    held = flock__whole(l->h);
    if ((op & ~LOCK_NB) == LOCK_UN) {
        release(req, l);
        free(l);
    } else if (held && held->exclusive == l->exclusive) {
        fuse_reply_err(req, 0);
        free(l);
    } else {
        ask(req, l, !(op & LOCK_NB));
    }
}

static void set_range(struct file_lock *l, const struct flock *want)
{
    l->exclusive = want->l_type == F_WRLCK;
    l->start = want->l_start;
    l->end = want->l_len == 0 ? INT64_MAX : want->l_start + want->l_len - 1;
    if (want->l_pid > 0)
        l->pid = want->l_pid;
}

void flock_set_range(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, const struct flock *want, bool wait)
{
    struct file_lock *l = lock_new(req, fi);

    (void)node;
    if (!l)
        return;
    set_range(l, want);
    l->fs->locks->ranges_used = true;
    if (want->l_type == F_UNLCK) {
        release(req, l);
        free(l);
    } else {
        ask(req, l, wait);
    }
}

/* Of another member's lock the pid is 0: that process has no number on this machine. */
static void get_answer(fuse_req_t req, const struct file_lock *l)
{
    struct fs *fs = l->fs;
    const struct store_lock want = {.class = STORE_LOCK_RANGE, .exclusive = l->exclusive, .ino = l->h->in->ino, .session = replica_session(fs->replica),
                                     .owner = l->owner, .first = l->start, .last = l->end};
    struct flock out = {.l_type = F_UNLCK};
    struct store_lock other;
    int err = store_lock_conflict(fs->reader, &want, &other);

    if (!err) {
        out.l_type = other.exclusive ? F_WRLCK : F_RDLCK;
        out.l_whence = SEEK_SET;
        out.l_start = other.first;
        out.l_len = other.last == INT64_MAX ? 0 : other.last - other.first + 1;
        out.l_pid = other.member == fs->member ? other.pid : 0;
    }
    if (err && err != QE_NOENT)
        fuse_reply_err(req, fs_errno(err));
    else
        fuse_reply_lock(req, &out);
}

static void get_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct file_lock *l = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        get_answer(req, l);
    handle_unref(l->h);
    free(l);
}

void flock_get_range(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, const struct flock *want)
{
    struct file_lock *l = lock_new(req, fi);

    (void)node;
    if (!l)
        return;
    set_range(l, want);
    handle_ref(l->h);
    if (l->fs->shared)
        pending_newest(l->fs, req, get_settle, l);
    else
        get_settle(l->fs, req, 0, 0, 0, l);
}

/* ---- Upkeep ---- */

static void commit_rested(struct fs *fs, int64_t now)
{
    struct inode *in, *tmp;

    HASH_ITER(hh, fs->inodes->by_node, in, tmp)
        for (struct handle *h = in->locks ? handle_first(in) : NULL; h; h = handle_next(h))
            if (h->dirty && !h->released && now - h->written_ns >= IDLE_COMMIT_MS * INT64_C(1000000))
                commit_idle(h);
}

int flock_tick(struct fs *fs)
{
    struct lock_table *t = fs->locks;
    int64_t now;

    if (t && t->n_signals) {
        t->look = true;
        flock_look(fs);
    }
    if (!t || (!t->n_held && !t->n_signals))
        return -1;
    now = clock_boottime_ns();
    if (t->n_held && atomic_load(&fs->n_dirty) != 0 && now - t->ticked_ns >= IDLE_COMMIT_MS * INT64_C(250000)) {
        t->ticked_ns = now;
        if (!FAILPOINT("fs.commit.no_rest"))
            commit_rested(fs, now);
    }
    return t->n_signals ? SIGNAL_LOOK_MS : IDLE_COMMIT_MS / 4;
}

void flock_close(struct fs *fs)
{
    struct inode *in, *tmp;

    if (!fs->locks)
        return;
    while (fs->locks->asking) {
        struct file_lock *l = fs->locks->asking;

        asking_answer(l, ESHUTDOWN);
        asking_free(l);
    }
    HASH_ITER(hh, fs->inodes->by_node, in, tmp)
        while (in->locks)
            flock__unhold(in->locks);
    free(fs->locks);
    fs->locks = NULL;
}
