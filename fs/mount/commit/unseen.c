#include "fs/mount/commit/unseen.h"

#include <errno.h>
#include <sys/stat.h>

#include "fs/mount/commit/flock.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/wait/until.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { PAUSE_MS = 100 }; /* without a leader, a barrier fails at once */

#define RISK ", so the incomplete writes of a killed one are published: "

const char *unseen_warning(enum unseen why)
{
    return why == UNSEEN_FOREIGN ? "programs in another pid namespace write here" RISK
                                   "start the container with pid: host (--pid=host)"
                                 : "programs that may not be inspected write here" RISK
                                   "give the daemon the capability SYS_PTRACE";
}

void unseen_tell(struct fs *fs, enum unseen why)
{
    if (!fs->unseen[why])
        log_warn("close", "%s", unseen_warning(why));
    fs->unseen[why] = true;
}

/* The error that the first commit of a new file would get now, or 0. */
static int creation_error(struct fs *fs, const struct creation *c)
{
    struct store_attr attr;

    if (store_lookup(fs->reader, STORE_HEAD, c->parent, c->name, c->name_len, &attr))
        return store_getattr(fs->reader, STORE_HEAD, c->parent, &attr);
    return S_ISREG(attr.mode) ? 0 : S_ISDIR(attr.mode) ? QE_ISDIR : QE_LOOP;
}

/* The error that a commit of the open file would get now, or 0. */
static int commit_error(struct handle *h)
{
    struct store_lease lease;
    int err = draft_untold(&h->draft);

    if (err || !draft_is_dirty(&h->draft))
        return err;
    if (flock_refuses(h) ||
        (h->in->lease && store_lease_by_id(h->fs->reader, h->in->lease, &lease)))
        return QE_STALE;
    return h->in->creation ? creation_error(h->fs, h->in->creation) : h->in->gone_err;
}

/* The closes since the last write share one wait, since a shell closes a file several times. */
static int64_t waiting_since(struct handle *h)
{
    if (h->unconfirmed_ns <= h->draft.written_ns)
        h->unconfirmed_ns = clock_boottime_ns();
    return h->unconfirmed_ns;
}

/* A handler cannot run during the call, so a caller that is asked to end waits only for `timeout`.
 * In another pid namespace its signals cannot be told apart, so each one counts. */
static bool may_wait_longer(fuse_req_t req, struct handle *h)
{
    const struct fs_options *opt = h->fs->opt;
    const pid_t tid = fuse_req_ctx(req)->pid;
    const bool ends = proc_is_exiting(tid) ||
                      (fuse_req_interrupted(req) && (tid <= 0 || proc_is_asked_to_end(tid)));
    const int limit_ms = ends ? opt->timeout_ms : opt->close_timeout_ms;

    return h->fs->stage == FS_SERVING && clock_boottime_ns() - waiting_since(h) < limit_ms * MS;
}

static void ask_majority(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                         void *data);

static int64_t never(struct fs *fs, const void *data)
{
    (void)fs, (void)data;
    return INT64_MAX;
}

/* Asks again after a pause, or fails the close. RELEASE may still commit, hence ETIMEDOUT. */
static bool no_majority(fuse_req_t req, void *data)
{
    const struct until_call pause = {
        .end_ns = never, .settle = ask_majority, .data = data, .longest_ns = PAUSE_MS * MS};

    if (may_wait_longer(req, data) && until_has_room(fs_of(req)))
        until_wait(req, &pause);
    else
        fuse_reply_err(req, ETIMEDOUT);
    return true;
}

static void answered(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct handle *h = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err) {
        no_majority(req, h);
    } else if (req) {
        h->unconfirmed_ns = 0;
        fuse_reply_err(req, fs_errno(commit_error(h)));
    }
}

/* The open file lives as long as the request has no answer. */
static void ask_majority(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                         void *data)
{
    (void)err, (void)rev, (void)ino;
    if (req)
        pending_barrier_late(fs, req, answered, no_majority, data);
}

void unseen_close(fuse_req_t req, struct handle *h)
{
    (void)waiting_since(h);
    ask_majority(h->fs, req, 0, 0, 0, h);
}
