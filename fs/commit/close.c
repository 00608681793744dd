/* Which close(2) commits.
 *
 * The kernel sends FLUSH for each close of a descriptor, by whichever process. A shell closes a
 * redirected file several times, children close the descriptors that they inherited, and so does a
 * process that is killed. Of all these one commits: the last one by the process that opened the
 * file.
 *
 *   1. Another process closes: nothing is committed.
 *   2. The opener closes: a thread (look.c) looks into its descriptor table. If it still has the
 *      file open for writing, nothing is committed. If it was killed, the edits are dropped. Else
 *      they are committed, and close(2) returns the result.
 *   3. The opener cannot be seen, since it is in another pid namespace or must not be looked into:
 *      nothing is committed. RELEASE comes when no process has the file open any more, and commits.
 *      No close waits for that, so late.c keeps back requests for the file that come meanwhile.
 *
 * A process that has fcntl locks on the file loses them by any close of it, as POSIX has it. So before
 * that, whoever closes, all that this process has written to the file is committed. */
#include "fs/commit/close.h"

#include <stdlib.h>

#include "fs/commit/commit.h"
#include "fs/commit/flock.h"
#include "fs/commit/late.h"
#include "fs/host/proc.h"
#include "fs/inotify/replay.h"
#include "fs/wait/look.h"
#include "store/base/clock.h"

/* A FLUSH that waits for the look at its caller. */
struct close_call {
    fuse_req_t req;
    struct handle *h; /* a reference */
    uint64_t owner;
};

/* Whether the process has no other descriptor with write access to the file. The one that is being
 * closed is not in its table any more. If the file was opened for writing several times, the
 * descriptor that is left may be of another open file, which cannot be seen. Then each close after
 * a write counts as the last one. */
static bool is_last_close(const struct handle *h, enum proc_table table)
{
    const struct inode *in = h->in;

    if (table != PROC_WRITER)
        return table != PROC_UNKNOWN;
    for (const struct handle *o = in->handles; o; o = o->next)
        if (o != h && o->writable && !o->released)
            return h->wrote;
    return false;
}

/* ---- Closes that end fcntl locks ---- */

struct close_unlock {
    fuse_req_t req;
    struct handle *h; /* a reference */
    uint64_t owner;
    int err;
};

/* The locks are given back. If the cluster has not said so in time, that is no failure of
 * close(2). */
static void unlocked(struct fs *fs, void *data, int err)
{
    struct close_unlock *u = data;

    (void)fs, (void)err;
    fuse_reply_err(u->req, fs_errno(u->err ? u->err : u->h->failed));
    handle_unref(u->h);
    free(u);
}

/* The edits are committed. */
static void unlock(struct fs *fs, void *data, int err)
{
    struct close_unlock *u = data;

    (void)fs;
    u->err = err;
    flock_drop_ranges(u->h, u->owner, unlocked, u);
}

/* If the process was killed, nothing is committed, neither what it wrote here nor through its other
 * open files. */
static void close_locked(fuse_req_t req, struct handle *h, uint64_t owner, bool killed)
{
    struct close_unlock *u = malloc(sizeof *u);

    if (!u) {
        fuse_reply_err(req, fs_errno(QE_NOMEM));
        return;
    }
    *u = (struct close_unlock){.req = req, .h = h, .owner = owner};
    handle_ref(h);
    if (killed)
        unlock(h->fs, u, 0);
    else
        commit_process(h, unlock, u);
}

/* ---- FLUSH ---- */

static void tell_unseen(struct fs *fs, enum close_unseen why)
{
    if (fs->unseen[why])
        return;
    fs->unseen[why] = true;
    log_warn("close", "a program that writes %s: its closes do not wait for the commit, and what it wrote when it is killed is published; "
             "give the container %s", why == CLOSE_FOREIGN ? "is in another pid namespace" : "may not be looked into",
             why == CLOSE_FOREIGN ? "pid: host (--pid=host)" : "the capability SYS_PTRACE");
}

/* Whether close has to wait for edits that were sent before. A process that exits does not look at
 * the result. */
static bool is_awaited(const struct handle *h, pid_t tid)
{
    return !h->dirty && h->in_flight && !proc_is_exiting(tid);
}

static void close_decided(fuse_req_t req, struct handle *h, uint64_t owner, bool due, bool killed)
{
    const struct commit_call call = {.req = req, .kind = COMMIT_CLOSE};

    if (flock_has_ranges(h, owner)) {
        close_locked(req, h, owner, killed);
    } else if (due || is_awaited(h, fuse_req_ctx(req)->pid)) {
        h->wrote = false;
        commit_start(h, &call);
    } else {
        fuse_reply_err(req, fs_errno(h->failed));
    }
}

/* Nothing is committed by this close. If it was the last one, RELEASE follows at once, and commits. */
static void leave_to_release(struct handle *h)
{
    if (!h->dirty)
        return;
    h->left = true;
    h->fs->left_ns = clock_boottime_ns();
}

static void close_seen(struct fs *fs, struct look seen, void *data)
{
    struct close_call *c = data;
    bool due = c->h->dirty && is_last_close(c->h, seen.table);

    if (seen.table == PROC_UNKNOWN)
        leave_to_release(c->h);
    if (seen.too_late && c->h->dirty && !c->h->failed)
        c->h->failed = QE_SHUTDOWN; /* or who closes would believe that it is written */
    if (seen.forbidden)
        tell_unseen(fs, CLOSE_FORBIDDEN);
    if (due && seen.killed) {
        commit_abandon(c->h);
        due = false;
    }
    close_decided(c->req, c->h, c->owner, due, seen.killed);
    handle_unref(c->h);
    free(c);
}

void close_flush(fuse_req_t req, struct handle *h, uint64_t owner)
{
    pid_t tid = fuse_req_ctx(req)->pid;
    struct close_call *c;
    /* Python's Popen(..., stdout=open(f, "w")) closes the file that it has emptied while its child
     * is about to write. So as long as nothing was written, descriptors of children count, too. */
    struct look_for what = {tid, h->in->node, h->in->ino, h->edits.bytes ? 0 : h->tgid};

    h->flushed = true;
    if (tid <= 0 && h->dirty)
        tell_unseen(h->fs, CLOSE_FOREIGN);
    if ((!h->dirty && !flock_has_ranges(h, owner)) || !proc_is_in(tid, h->tgid)) {
        leave_to_release(h);
        close_decided(req, h, owner, false, false);
        return;
    }
    c = malloc(sizeof *c);
    if (c) {
        *c = (struct close_call){req, h, owner};
        handle_ref(h);
    }
    if (c && !look_start(h->fs, &what, close_seen, c))
        return;
    if (c)
        handle_unref(h);
    free(c);
    leave_to_release(h); /* out of memory */
    close_decided(req, h, owner, false, false);
}

/* ---- RELEASE ---- */

static void released(struct fs *fs, void *data, int err)
{
    struct handle *h = data;

    (void)err;
    if (h->late)
        late_end(fs, h->in);
    flock_drop_file(h);
    commit_abandon(h);
    handle_unref(h);
}

void close_release(struct handle *h)
{
    const struct commit_call call = {.kind = COMMIT_RELEASE, .then = released, .data = h};

    h->released = true;
    if (!h->flushed && !h->wrote)
        commit_abandon(h); /* no process ever had it: open(2) failed, or was killed, after this request */
    replay_released(h->fs, (uint64_t)(uintptr_t)h);
    h->late = h->dirty;
    if (h->late)
        late_begin(h->fs, h->in);
    commit_start(h, &call);
}

/* One that nobody has open any more, and that was to be committed by its RELEASE. */
static struct handle *find_left(const struct fs *fs)
{
    for (struct inode *in = fs->inodes->by_node; in; in = in->hh.next)
        for (struct handle *h = in->handles; h; h = h->next)
            if (h->left && h->dirty && !h->released)
                return h;
    return NULL;
}

void close_gone(struct fs *fs)
{
    struct handle *h;

    while ((h = find_left(fs)))
        close_release(h);
}
