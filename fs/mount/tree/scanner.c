#include "fs/mount/tree/scanner.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/host/proc.h"
#include "fs/mount/inotify/replay.h"
#include "fs/mount/tree/tree.h"
#include "fs/mount/wait/until.h"
#include "store/base/units.h"

struct lookup {
    fuse_ino_t node; /* of the new file */
    fuse_ino_t parent;
    pid_t tid;
    bool is_replay; /* it is about another file of that name, and waits as long as the scan takes */
    scanner_again_cb again;
    char name[STORE_NAME_MAX + 1];
};

/* The file in the making, if the open that makes it has not returned. Else NULL. */
static struct creation *being_opened(const struct inode *in)
{
    if (!creation_is_local(in) || !in->creation->is_being_opened)
        return NULL;
    for (const struct handle *h = in->handles; h; h = h->next)
        if (h->makes && !h->flushed && !h->released && h->size == 0)
            return in->creation;
    return NULL;
}

/* Without default_permissions no GETATTR comes. But then the mount lets no other user in. */
void scanner_created(const struct handle *maker)
{
    maker->in->creation->is_being_opened = maker->fs->opt->default_permissions;
}

void scanner_opened(const struct handle *h)
{
    struct creation *c = being_opened(h->in);

    if (!c || c->is_scanned || h->session == c->session)
        return;
    c->is_scanned = true;
    c->scanner = h->session;
}

void scanner_getattr(fuse_req_t req, fuse_ino_t node)
{
    struct creation *c = being_opened(inode_find(fs_of(req), node));

    for (const struct handle *h = c ? c->in->handles : NULL; h; h = h->next)
        if (h->makes && h->tid == fuse_req_ctx(req)->pid)
            c->is_being_opened = false;
}

/* A session that has another file by that name waits as long as it can, so that it gets that one.
 */
static bool finds_at_once(struct fs *fs, const struct creation *c, pid_t tid)
{
    struct store_attr attr;

    if (!c->is_scanned)
        return false;
    return proc_session(tid) == c->scanner ||
           (name_look(fs, c->parent, c->name, &attr) == QE_NOENT &&
            !creation_find(fs, 0, c->parent, c->name, tid));
}

static int64_t end_ns(struct fs *fs, const void *data)
{
    const struct lookup *l = data;
    const struct creation *c = being_opened(inode_find(fs, l->node));

    return !c || (!l->is_replay && finds_at_once(fs, c, l->tid)) ? 0 : INT64_MAX;
}

static void go_on(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct lookup *l = data;
    struct creation *c = req ? being_opened(inode_find(fs, l->node)) : NULL;

    (void)rev, (void)ino;
    if (req && err) {
        fuse_reply_err(req, fs_errno(err));
    } else if (req && !(c && c->is_scanned && !l->is_replay && name_reply_pending(req, c))) {
        if (c && !c->is_scanned) /* no scanner has come in time, so nobody waits once more */
            c->is_being_opened = false;
        l->again(req, l->parent, l->name);
    }
    free(l);
}

bool scanner_lookup(fuse_req_t req, fuse_ino_t parent, const char *name, scanner_again_cb again)
{
    struct fs *fs = fs_of(req);
    /* The newest one comes first, and no other can be made while it has the lock. */
    const struct creation *c = creation_find(fs, 0, parent, name, PROC_ANY_SESSION);
    const pid_t tid = fuse_req_ctx(req)->pid;
    struct lookup *l;
    bool is_replay;

    if (!c || !being_opened(c->in) || fs->stage != FS_SERVING)
        return false;
    is_replay = replay_is_worker(req);
    if (!is_replay && proc_session(tid) == c->session)
        return false;
    if (!is_replay && finds_at_once(fs, c, tid))
        return name_reply_pending(req, c);
    l = malloc(sizeof *l);
    if (!l) {
        fuse_reply_err(req, ENOMEM);
        return true;
    }
    *l = (struct lookup){c->in->node, parent, tid, is_replay, again};
    memcpy(l->name, c->name, sizeof l->name);
    until_wait(req, &(struct until_call){
                        .end_ns = end_ns, .settle = go_on, .data = l, .longest_ns = SECOND});
    return true;
}
