#include "fs/mount/wait/numbers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct awaited {
    struct replica_request request;
    struct pending *pending;
};

/* Any thread. */
static void there_is_one(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct awaited *a = request->data;
    struct pending *p = a->pending;

    free(a);
    pending_finish(p, err, rev, ino);
}

void numbers_await(struct fs *fs, fuse_req_t req, pending_settle_cb settle, void *data)
{
    struct awaited *a = malloc(sizeof *a);
    struct pending *p = pending_wait(fs, &(struct pending_call){.req = req, .settle = settle, .data = data});

    if (!p) {
        free(a);
        return;
    }
    if (!a) {
        pending_finish(p, QE_NOMEM, 0, 0);
        return;
    }
    *a = (struct awaited){.request = {.data = a, .cb = there_is_one}, .pending = p};
    replica_await_ino(fs->replica, &a->request);
}

/* ---- Requests
 *
 * ---------------------------------------------------------------------------------------------------------------- */

struct parked { /* a request that waits */
    struct making making;
    char text[]; /* name and target */
};

static void parked_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct parked *p = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        p->making.handle(req, &p->making);
    free(p);
}

bool numbers_wait(fuse_req_t req, const struct making *m)
{
    struct fs *fs = fs_of(req);
    size_t name = strlen(m->name) + 1, target = m->target ? strlen(m->target) + 1 : 0;
    struct parked *p;

    if (replica_has_ino(fs->replica))
        return false;
    p = malloc(sizeof *p + name + target);
    if (!p) {
        fuse_reply_err(req, ENOMEM);
        return true;
    }
    p->making = *m;
    p->making.name = memcpy(p->text, m->name, name);
    if (m->target)
        p->making.target = memcpy(p->text + name, m->target, target);
    numbers_await(fs, req, parked_settle, p);
    return true;
}
