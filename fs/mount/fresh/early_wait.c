#include "fs/mount/fresh/early_wait.h"

#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/mount/file/holder.h"
#include "fs/mount/fresh/gate.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/locks/client.h"
#include "fs/mount/locks/job_search.h"
#include "fs/mount/tree/tree.h"
#include "fs/mount/wait/until.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

#define NEW_FILE_NS (100 * MS) /* from the open that makes a file */
#define COMMIT_NS SECOND       /* from the start of a commit */
/* After a wait, its file or directory holds up nobody for so many times as long, and its thread
 * waits for no other one. So busy writers cost readers at most one part in eleven of their time. */
enum { PAUSE_FACTOR = 10 };
enum { LOCKS_SEARCHED_MAX = 256 }; /* a caller whose lock is not among so many waits */

enum request_kind { REQUEST_LOOKUP, REQUEST_GETATTR, REQUEST_OPEN, REQUEST_OPENDIR };

struct request {
    enum request_kind kind;
    fuse_ino_t node;               /* LOOKUP: the parent */
    struct fuse_file_info fi;      /* OPEN, OPENDIR */
    char name[STORE_NAME_MAX + 1]; /* LOOKUP */
    fuse_ino_t awaited;            /* the file for whose commit it waits */
    int64_t since_ns;
    pid_t tid;
};

/* ---- The wait ---- */

/* Tests make the bounds longer, to see what else ends a wait. */
static int64_t bound_ns(int64_t usual_ns)
{
    return FAILPOINT("fs.early.long") ? 60 * SECOND : usual_ns;
}

/* Returns until when a look waits for the file. That time has passed if it does not wait. */
static int64_t awaited_until_ns(const struct inode *in)
{
    if (in->commit_ns)
        return in->commit_ns + bound_ns(COMMIT_NS);

    const bool is_new = creation_is_local(in);

    assert(!is_new || in->creation);
    return is_new ? in->creation->opened_ns + bound_ns(NEW_FILE_NS) : 0;
}

static int64_t end_ns(struct fs *fs, const void *data)
{
    const struct request *r = data;
    const struct inode *in = inode_find(fs, r->awaited);

    if (!in)
        return 0;
    if (!in->creation && in->commit_ns > r->since_ns) /* that is the next commit already */
        return 0;
    return awaited_until_ns(in);
}

static void pass_on(fuse_req_t req, struct request *r)
{
    switch (r->kind) {
    case REQUEST_LOOKUP:
        gate_lookup(req, r->node, r->name);
        break;
    case REQUEST_GETATTR:
        gate_getattr(req, r->node);
        break;
    case REQUEST_OPEN:
        gate_open(req, r->node, &r->fi);
        break;
    case REQUEST_OPENDIR:
        gate_opendir(req, r->node, &r->fi);
        break;
    }
}

/* The file or directory that pauses after the wait, or NULL. A lookup needs no pause, since it
 * waits only for the first commit of its file. */
static struct inode *paused_by(struct fs *fs, const struct request *r)
{
    return r->kind == REQUEST_LOOKUP ? NULL : inode_find(fs, r->node);
}

static struct spared *spared_of(struct fs *fs, pid_t tid)
{
    return &fs->inodes->spared[(unsigned)tid % SPARED_MAX];
}

static void settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct request *r = data;
    struct inode *paused = paused_by(fs, r);
    const int64_t now_ns = clock_boottime_ns();
    const int64_t pause_end_ns = now_ns + PAUSE_FACTOR * (now_ns - r->since_ns);

    (void)rev, (void)ino;
    if (paused) {
        paused->no_waits_until_ns = MAX(paused->no_waits_until_ns, pause_end_ns);
        *spared_of(fs, r->tid) = (struct spared){r->tid, pause_end_ns};
    }
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        pass_on(req, r);
    free(r);
}

/* The writer may need the caller's lock before it commits. SQLite's readers look for the journal
 * under their lock, and its writer syncs that journal only when they have left. */
static bool may_hold_up_writer(fuse_req_t req, const struct inode *awaited)
{
    struct fs *fs = fs_of(req);
    int budget = LOCKS_SEARCHED_MAX;

    if (awaited->commit_ns || !locks_may_be_held(fs))
        return false;
    return job_may_hold_lock_within(fs, proc_session(fuse_req_ctx(req)->pid), &budget) &&
           budget > 0;
}

/* Without a leader no commit ends soon, and reads that need no majority must not be delayed. */
static bool may_wait(fuse_req_t req, const struct inode *awaited, const struct request *r)
{
    struct fs *fs = fs_of(req);
    const struct inode *paused = paused_by(fs, r);
    const struct spared *spared = spared_of(fs, r->tid);

    if (fs->stage != FS_SERVING)
        return false;
    if (paused && r->since_ns < paused->no_waits_until_ns)
        return false;
    if (paused && spared->tid == r->tid && r->since_ns < spared->until_ns)
        return false;
    return end_ns(fs, r) > r->since_ns && replica_writable(fs->replica) == 0 &&
           !may_hold_up_writer(req, awaited);
}

static void wait_for(fuse_req_t req, const struct inode *awaited, struct request *r)
{
    struct request *kept;

    r->awaited = awaited->node;
    r->since_ns = clock_boottime_ns();
    r->tid = fuse_req_ctx(req)->pid;
    kept = may_wait(req, awaited, r) ? malloc(sizeof *kept) : NULL;
    if (!kept) {
        pass_on(req, r);
        return;
    }
    *kept = *r;
    until_wait(req, &(struct until_call){.end_ns = end_ns,
                                         .settle = settle,
                                         .data = kept,
                                         .longest_ns = bound_ns(COMMIT_NS),
                                         .ends_at_signal = true});
}

/* ---- Files that exist ---- */

/* The file, if a commit of it is on its way; else NULL. Locked and mapped files have their own
 * rules for what waits (commit/README.md). */
static const struct inode *being_committed(fuse_req_t req, fuse_ino_t node)
{
    const struct inode *in = inode_find(fs_of(req), node);

    return in && in->commit_ns && !in->mapped && !holder_locks(in) ? in : NULL;
}

void early_wait_getattr(fuse_req_t req, fuse_ino_t node)
{
    const struct inode *in = being_committed(req, node);

    if (in)
        wait_for(req, in, &(struct request){.kind = REQUEST_GETATTR, .node = node});
    else
        gate_getattr(req, node);
}

void early_wait_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    const struct inode *in = being_committed(req, node);

    if (in && (fi->flags & O_ACCMODE) != O_WRONLY)
        wait_for(req, in, &(struct request){.kind = REQUEST_OPEN, .node = node, .fi = *fi});
    else
        gate_open(req, node, fi);
}

/* ---- New files ---- */

/* The new file whose name the caller would be told is missing, or NULL. The writer may be waiting
 * for a virus scanner, so that must not wait for the writer (tree/scanner.h). */
static const struct creation *hidden_from(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct fs *fs = fs_of(req);
    const struct creation *c = creation_find(fs, 0, parent, name, PROC_ANY_SESSION);
    const pid_t tid = fuse_req_ctx(req)->pid;
    struct store_attr attr;

    if (!c || (c->is_scanned && c->scanner == proc_session(tid)) ||
        creation_find(fs, 0, parent, name, tid))
        return NULL;
    return name_look(fs, parent, name, &attr) == QE_NOENT ? c : NULL;
}

void early_wait_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    const struct creation *c = hidden_from(req, parent, name);

    if (c) {
        struct request r = {.kind = REQUEST_LOOKUP, .node = parent};

        memcpy(r.name, c->name, sizeof r.name);
        wait_for(req, c->in, &r);
    } else {
        gate_lookup(req, parent, name);
    }
}

/* The newest file that another session is making in the directory, or NULL. Older ones are likely
 * to be committed first. */
static const struct creation *newest_hidden(fuse_req_t req, fuse_ino_t dir)
{
    for (const struct creation *c = fs_of(req)->inodes->creations; c; c = c->next)
        if (c->parent == dir && awaited_until_ns(c->in) > clock_boottime_ns() &&
            !creation_is_found_by(c, fuse_req_ctx(req)->pid))
            return c;
    return NULL;
}

void early_wait_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    const struct creation *c = newest_hidden(req, node);

    if (c)
        wait_for(req, c->in, &(struct request){.kind = REQUEST_OPENDIR, .node = node, .fi = *fi});
    else
        gate_opendir(req, node, fi);
}
