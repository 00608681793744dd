/* A worker's thread makes the pauses between two looks, so the loop serves others meanwhile. */
#include "fs/mount/wait/caller.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "fs/mount/wait/work.h"

enum { PAUSE_FIRST_NS = 50000, PAUSE_MAX_NS = 10000000, PATIENCE_NS = 1000000000 };

struct caller_wait {
    struct caller_request what;
    caller_cb cb;
    long pause_ns, paused_ns;
};

static int pause_run(struct fs *fs, struct store_reader *reader, void *data)
{
    const struct caller_wait *w = data;

    (void)fs, (void)reader;
    nanosleep(&(struct timespec){.tv_nsec = w->pause_ns}, NULL);
    return 0;
}

static void look_again(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                       void *data)
{
    struct caller_wait *w = data;
    struct proc_seen seen;

    (void)rev, (void)ino;
    if (!req || err || fs->stage == FS_STOPPED) {
        if (req)
            fuse_reply_err(req, fs_errno(err ? err : QE_SHUTDOWN));
        free(w);
        return;
    }
    seen = proc_see(fuse_req_ctx(req)->pid);
    w->paused_ns += w->pause_ns;
    if (seen.kind == PROC_CALL_AWAKE && w->paused_ns < PATIENCE_NS) {
        w->pause_ns = w->pause_ns < PAUSE_MAX_NS / 2 ? 2 * w->pause_ns : PAUSE_MAX_NS;
        work_start(fs, pause_run, req, look_again, w);
        return;
    }
    if (seen.kind == PROC_CALL_AWAKE)
        seen.kind = PROC_CALL_UNKNOWN;
    w->cb(req, &w->what, seen);
    free(w);
}

void caller_see(fuse_req_t req, const struct caller_request *what, caller_cb cb)
{
    const struct proc_seen seen = proc_see(fuse_req_ctx(req)->pid);
    struct caller_wait *w;

    if (seen.kind != PROC_CALL_AWAKE) {
        cb(req, what, seen);
        return;
    }
    w = malloc(sizeof *w);
    if (!w) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    *w = (struct caller_wait){.what = *what, .cb = cb, .pause_ns = PAUSE_FIRST_NS};
    work_start(fs_of(req), pause_run, req, look_again, w);
}

bool caller_is_awake(pid_t tid)
{
    return proc_see(tid).kind == PROC_CALL_AWAKE;
}
