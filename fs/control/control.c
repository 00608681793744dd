/* Passes each request of the control tree to the view of its node. Also has what views share: files
 * that show a snapshot of their content (struct control_file), and the memory limit for these. */
#include "fs/control/control.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/control/state.h"
#include "fs/control/text.h"
#include "fs/control/tree.h"
#include "store/base/failpoint.h"

/* Memory of all snapshots and listings; the same with the failpoint fs.control.few. */
enum { SNAPSHOT_BYTES_MAX = 1 << 30, SNAPSHOT_BYTES_FEW = 1 << 20 };

static const struct control_view *const views[] = {
    [FS_VIEW_CONTROL] = &control__rows_view,
    [FS_VIEW_LOCAL] = &control__local_view,
    [FS_VIEW_AT] = &control__at_view,
    [FS_VIEW_BOOKMARKS] = &control__bookmarks_view,
    [FS_VIEW_HISTORY] = &control__history_view,
    [FS_VIEW_LEASES] = &control__leases_view,
    [FS_VIEW_LEASE_ALIVE] = &control__lease_alive_view,
    [FS_VIEW_LEASE_KEYS] = &control__lease_keys_view,
    [FS_VIEW_WATCH] = &control__watch_view,
    [FS_VIEW_SINCE] = &control__watch_view,
    [FS_VIEW_LOG] = &control__log_view,
    [FS_VIEW_TXN] = &control__txn_view,
    [FS_VIEW_SNAPSHOT] = &control__snapshot_view,
    [FS_VIEW_TAR] = &control__tar_view,
    [FS_VIEW_MEMBERS] = &control__members_view,
    [FS_VIEW_LOCKS] = &control__locks_view,
};

const struct control_view *control__view_of(fuse_ino_t node)
{
    size_t i = (size_t)fs_view_of(node);

    if (control__is_txn_tree(fs_view_of(node)))
        return &control__txn_tree_view;
    return i < sizeof views / sizeof *views ? views[i] : NULL;
}

/* ---- Looking ---- */

/* Calls the view's function. If the view has none, does `missing`. */
#define PASS_ON(node, function, missing, ...)                                   \
    do {                                                                        \
        const struct control_view *view = control__view_of(node);               \
                                                                                \
        if (!view)                                                              \
            fuse_reply_err(req, ENOENT);                                        \
        else if (!view->function)                                               \
            missing;                                                            \
        else                                                                    \
            view->function(__VA_ARGS__);                                        \
    } while (0)
/* The same for a request that changes something. */
#define CHANGE(node, function, ...) PASS_ON(node, function, fuse_reply_err(req, view->refusal), __VA_ARGS__)

void control_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    PASS_ON(parent, lookup, fuse_reply_err(req, ENOENT), req, parent, name);
}

void control_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup)
{
    const struct control_view *view = control__view_of(node);

    if (view && view->forget)
        view->forget(fs, node, nlookup);
}

void control_getattr(fuse_req_t req, fuse_ino_t node)
{
    PASS_ON(node, getattr, fuse_reply_err(req, ENOENT), req, node);
}

void control_readlink(fuse_req_t req, fuse_ino_t node)
{
    PASS_ON(node, readlink, fuse_reply_err(req, EINVAL), req, node);
}

static void no_xattrs(fuse_req_t req, size_t size)
{
    if (size)
        fuse_reply_buf(req, NULL, 0);
    else
        fuse_reply_xattr(req, 0);
}

void control_getxattr(fuse_req_t req, fuse_ino_t node, const char *name, size_t size)
{
    PASS_ON(node, getxattr, fuse_reply_err(req, ENODATA), req, node, name, size);
}

void control_listxattr(fuse_req_t req, fuse_ino_t node, size_t size)
{
    PASS_ON(node, listxattr, no_xattrs(req, size), req, node, size);
}

/* ---- Files ---- */

int control__snapshot_add(struct fs *fs, uid_t uid, size_t bytes)
{
    struct control *c = fs->control;
    size_t max = FAILPOINT("fs.control.few") ? SNAPSHOT_BYTES_FEW : SNAPSHOT_BYTES_MAX;
    size_t room = max > c->open_bytes ? max - c->open_bytes : 0;

    if (bytes > room || (uid != 0 && usage_of(c->users, uid) + bytes > room - bytes))
        return QE_NOMEM;
    if (!usage_add(&c->users, uid, bytes))
        return QE_NOMEM;
    c->open_bytes += bytes;
    return 0;
}

void control__snapshot_drop(struct fs *fs, uid_t uid, size_t bytes)
{
    assert(bytes <= fs->control->open_bytes);
    usage_drop(&fs->control->users, uid, bytes);
    fs->control->open_bytes -= bytes;
}

static void control_file_free(struct fs *fs, struct control_file *f)
{
    control__snapshot_drop(fs, f->uid, f->content.cap);
    DL_DELETE(fs->control->files, f);
    buf_fini(&f->content);
    free(f);
}

/* `text`: the node, if text.h is to know of the open file; else 0. */
static void reply_open(fuse_req_t req, fuse_ino_t text, struct fuse_file_info *fi, struct buf *content)
{
    struct fs *fs = fs_of(req);
    uid_t uid = fuse_req_ctx(req)->uid;
    struct control_file *f = calloc(1, sizeof *f);

    if (!f || control__snapshot_add(fs, uid, content->cap)) {
        free(f);
        buf_fini(content);
        fuse_reply_err(req, ENOMEM);
        return;
    }
    DL_APPEND(fs->control->files, f);
    f->uid = uid;
    f->writable = (fi->flags & O_ACCMODE) != O_RDONLY;
    buf_move(&f->content, content);
    fi->fh = (uintptr_t)f;
    fi->direct_io = !fi->keep_cache;
    if (text && text_opened(fs, text, fi, f->content.data, f->content.len))
        fuse_reply_err(req, ENOMEM);
    else if (fuse_reply_open(req, fi) != -ENOENT) /* else the caller was killed: no RELEASE will come */
        return;
    text_closed(fs, text, fi);
    control_file_free(fs, f);
}

void control__reply_open(fuse_req_t req, struct fuse_file_info *fi, struct buf *content)
{
    reply_open(req, 0, fi, content);
}

void control__reply_text(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct buf *content)
{
    reply_open(req, node, fi, content);
}

void control__reply_bytes(fuse_req_t req, const struct buf *b, size_t size, off_t off)
{
    size_t at = off < 0 || (uint64_t)off > b->len ? b->len : (size_t)off;

    if (size > b->len - at)
        size = b->len - at;
    fuse_reply_buf(req, size ? (const char *)b->data + at : NULL, size);
}

void control__read(fuse_req_t req, size_t size, off_t off, const struct fuse_file_info *fi)
{
    const struct control_file *f = (const struct control_file *)(uintptr_t)fi->fh;

    control__reply_bytes(req, &f->content, size, off);
}

void control__release(fuse_req_t req, const struct fuse_file_info *fi)
{
    control_file_free(fs_of(req), (struct control_file *)(uintptr_t)fi->fh);
    fuse_reply_err(req, 0);
}

static void poll_ready(fuse_req_t req, struct fuse_pollhandle *ph)
{
    if (ph)
        fuse_pollhandle_destroy(ph);
    fuse_reply_poll(req, POLLIN | POLLOUT | POLLRDNORM | POLLWRNORM);
}

void control_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    PASS_ON(node, open, fuse_reply_err(req, EISDIR), req, node, fi);
}

void control_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi)
{
    if (text_refuses(fs_of(req), node, fi))
        fuse_reply_err(req, EINVAL);
    else
        PASS_ON(node, read, control__read(req, size, off, fi), req, node, size, off, fi);
}

void control_write(fuse_req_t req, fuse_ino_t node, const char *data, size_t size, off_t off, struct fuse_file_info *fi)
{
    PASS_ON(node, write, fuse_reply_err(req, EBADF), req, node, data, size, off, fi);
}

void control_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    PASS_ON(node, flush, fuse_reply_err(req, 0), req, node, fi);
}

void control_fsync(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    PASS_ON(node, fsync, fuse_reply_err(req, 0), req, node, fi);
}

void control_poll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct fuse_pollhandle *ph)
{
    const struct control_view *view = control__view_of(node);

    if (view && view->poll)
        view->poll(req, node, fi, ph);
    else
        poll_ready(req, ph);
}

void control_flock(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, int op)
{
    PASS_ON(node, flock, fuse_reply_err(req, ENOLCK), req, node, fi, op);
}

void control_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    text_closed(fs_of(req), node, fi);
    PASS_ON(node, release, control__release(req, fi), req, node, fi);
}

/* ---- Directories ---- */

void control_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    PASS_ON(node, opendir, fuse_reply_open(req, fi), req, node, fi);
}

void control_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi, bool plus)
{
    PASS_ON(node, readdir, fuse_reply_err(req, ENOTDIR), req, node, size, off, fi, plus);
}

void control_releasedir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    PASS_ON(node, releasedir, fuse_reply_err(req, 0), req, node, fi);
}

/* ---- Changes ---- */

void control_setattr(fuse_req_t req, fuse_ino_t node, struct stat *attr, int valid, struct fuse_file_info *fi)
{
    CHANGE(node, setattr, req, node, attr, valid, fi);
}

void control_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    CHANGE(parent, mkdir, req, parent, name, mode);
}

void control_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    CHANGE(parent, rmdir, req, parent, name);
}

void control_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi)
{
    CHANGE(parent, create, req, parent, name, mode, fi);
}

void control_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    CHANGE(parent, mknod, req, parent, name, mode, rdev);
}

void control_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    CHANGE(parent, symlink, req, target, parent, name);
}

void control_link(fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const char *name)
{
    CHANGE(parent, link, req, node, parent, name);
}

void control_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    CHANGE(parent, unlink, req, parent, name);
}

void control_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t parent2, const char *name2, unsigned flags)
{
    CHANGE(parent, rename, req, parent, name, parent2, name2, flags);
}

void control_setxattr(fuse_req_t req, fuse_ino_t node, const char *name, const char *value, size_t size, int flags)
{
    CHANGE(node, setxattr, req, node, name, value, size, flags);
}

void control_removexattr(fuse_req_t req, fuse_ino_t node, const char *name)
{
    CHANGE(node, removexattr, req, node, name);
}

/* ---- The mount ---- */

int control_start(struct fs *fs)
{
    fs->control = calloc(1, sizeof *fs->control);
    return fs->control ? 0 : QE_NOMEM;
}

/* No RELEASE came for files that were open when the mount ended. So c->users may still count
 * them. */
void control_end(struct fs *fs)
{
    struct control *c = fs->control;
    struct view_nodes *const nodes[] = {&c->at, &c->history, &c->bookmarks, &c->lease_keys,
                                        &c->lock_names.nodes, &c->tars.dirs};

    assert(!c->streams.all && !c->claims.all); /* watch_close, claim_close */
    assert(!c->txns.all && !c->alive.leases);  /* txn_close, leases_close */
    while (c->files)
        control_file_free(fs, c->files);
    for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++)
        nodes_fini(nodes[i]);
    control__forget_refusals(c);
    text_end(fs);
    copies_fini(&c->snapshots);
    copies_fini(&c->tars.archives);
    leases__forget_tree(c);
    usage_fini(&c->users);
    usage_fini(&c->unpackers);
    free(c);
    fs->control = NULL;
}
