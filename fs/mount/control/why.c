/* The file .quorum/why. It shows each user why his last failed write to a file of .quorum has
 * failed: write(2) returns only an errno, and only root can read the log. A change of the tree
 * that is refused for its size replaces that reason, which would otherwise be taken for its own. */
#include <stdlib.h>

#include "fs/mount/control/state.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/file/dropped.h"
#include "fs/mount/host/failure.h"

enum { USERS_MAX = 1000 }; /* beyond that, the oldest reason is dropped */

struct refusal {
    uid_t uid; /* hash key */
    struct buf text;
    UT_hash_handle hh;
};

static void forget(struct control *c, struct refusal *r)
{
    HASH_DEL(c->refusals, r);
    buf_fini(&r->text);
    free(r);
}

void control__refused(struct fs *fs, uid_t uid, const char *file, const char *reason)
{
    log_warn("control", "a write was refused file=\"%s\" uid=%u: %s", file, (unsigned)uid, reason);
    control__failed(fs, uid, file, reason);
}

void control__failed(struct fs *fs, uid_t uid, const char *file, const char *reason)
{
    struct control *c = fs->control;
    struct refusal *r;

    HASH_FIND(hh, c->refusals, &uid, sizeof uid, r);
    if (r)
        forget(c, r);
    else if (HASH_COUNT(c->refusals) >= USERS_MAX)
        forget(c, c->refusals);
    r = calloc(1, sizeof *r);
    if (!r)
        return;
    r->uid = uid;
    if (!buf_printf(&r->text, "%s", file))
        control__append_line(&r->text, ": ", reason);
    HASH_ADD(hh, c->refusals, uid, sizeof r->uid, r);
    if (!r->hh.tbl) {
        buf_fini(&r->text);
        free(r);
    }
}

static void tell(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *failure)
{
    (void)req, (void)err, (void)rev, (void)ino;
    failure_tell(fs, failure);
}

static int post(struct fs *fs, struct failure *failure)
{
    return pending_post(fs, tell, failure);
}

static void put_path(struct fs *fs, uint64_t node, struct buf *out)
{
    const struct inode *in = inode_find(fs, node);

    dropped_path(fs, in ? in : &(struct inode){.ino = node}, out); /* the kernel may have forgotten it */
}

/* A name in the tree may have any bytes, so it stands in the reason, which is escaped. */
static void note_limit(struct fs *fs, uid_t uid, const char *path, const char *reason)
{
    struct buf text = {0};

    if (!buf_printf(&text, "\"%s\": %s", path, reason))
        control__failed(fs, uid, "tree", buf_cstr(&text));
    buf_fini(&text);
}

int control__watch_failures(struct fs *fs)
{
    static const struct failure_hooks hooks = {post, put_path, note_limit};

    return failure_open(fs, &hooks);
}

void control__forget_refusals(struct control *c)
{
    while (c->refusals)
        forget(c, c->refusals);
}

int control__read_why(struct fs *fs, uid_t uid, struct buf *out)
{
    const struct refusal *r;

    HASH_FIND(hh, fs->control->refusals, &uid, sizeof uid, r);
    return r ? buf_append(out, r->text.data, r->text.len) : 0;
}
