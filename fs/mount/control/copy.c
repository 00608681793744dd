#include "fs/mount/control/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "fs/mount/control/tree.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/opened.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/wait/caller.h"
#include "fs/mount/wait/work.h"

struct copy { /* an open copy */
    struct copies *of;
    int fd;
    int64_t bytes;
    uid_t uid;
    struct told_stops stops;
};

void copies_fini(struct copies *c)
{
    struct copy_node *n, *tmp;

    HASH_ITER(hh, c->nodes, n, tmp) {
        HASH_DEL(c->nodes, n);
        free(n);
    }
    usage_fini(&c->users); /* no RELEASE came for copies that were open when the mount ended */
}

/* ---- Nodes ---- */

struct copy_node *copy_node_find(const struct copies *c, fuse_ino_t node)
{
    uint64_t number = fs_number_of(node);
    struct copy_node *n;

    HASH_FIND(hh, c->nodes, &number, sizeof number, n);
    return n;
}

void copy_forget(struct copies *c, fuse_ino_t node, uint64_t nlookup)
{
    struct copy_node *n = copy_node_find(c, node);

    if (!n)
        return;
    n->nlookup -= nlookup < n->nlookup ? nlookup : n->nlookup;
    if (n->nlookup == 0) {
        HASH_DEL(c->nodes, n);
        free(n);
    }
}

void copy_reply_entry(fuse_req_t req, struct copies *c, enum fs_view view, const void *key, size_t len, struct fuse_entry_param *e)
{
    struct copy_node *n = calloc(1, sizeof *n + len);

    if (!n) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    n->number = COPY_NODE | (notebook_first_number(fs_of(req)) + ++c->last_number);
    n->nlookup = 1;
    n->st_ino = e->attr.st_ino;
    n->key_len = len;
    if (len)
        memcpy(n->key, key, len);
    HASH_ADD(hh, c->nodes, number, sizeof n->number, n);
    if (!n->hh.tbl) {
        free(n);
        fuse_reply_err(req, ENOMEM);
        return;
    }
    e->ino = fs_node(view, n->number);
    if (fuse_reply_entry(req, e) == -ENOENT) /* the caller was killed: no FORGET will come */
        copy_forget(c, e->ino, 1);
}

/* ---- The size before the open ---- */

static void caller_seen(fuse_req_t req, const struct caller_request *what, struct proc_seen seen)
{
    what->then(req, what->node, !seen.opens);
}

void copy_asked(fuse_req_t req, fuse_ino_t node, copy_asked_cb then)
{
    caller_see(req, &(struct caller_request){.node = node, .then = then}, caller_seen);
}

void copy_reply_size(fuse_req_t req, struct copies *c, const struct stat *st)
{
    told_note(&c->told, proc_tgid(fuse_req_ctx(req)->pid), st->st_ino, st->st_size);
    fuse_reply_attr(req, st, 0);
}

/* ---- Making one ---- */

int copy_begin(fuse_req_t req, struct copies *of, fuse_ino_t node, const struct fuse_file_info *fi, size_t max, struct copy_making *m)
{
    const uid_t uid = fuse_req_ctx(req)->uid;

    if ((fi->flags & O_ACCMODE) != O_RDONLY || fi->flags & O_TRUNC)
        return EROFS;
    if (!usage_has_room(of->users, uid, usage_all(of->users), max))
        return EBUSY;
    if (!usage_add(&of->users, uid, 1))
        return ENOMEM;
    *m = (struct copy_making){.fi = *fi, .node = node, .of = of, .fd = -1, .uid = uid};
    return 0;
}

/* The file is closed. At the end of the mount the member may have gone before it. */
static void took_less(struct fs *fs, int64_t bytes)
{
    if (fs->replica)
        replica_passing(fs->replica, -bytes);
}

static void copy_free(struct fs *fs, struct copy *c)
{
    close(c->fd);
    took_less(fs, c->bytes);
    usage_drop(&c->of->users, c->uid, 1);
    free(c);
}

void copy_done(struct fs *fs, fuse_req_t req, int err, struct copy_making *m)
{
    struct copy *c = err || !req ? NULL : malloc(sizeof *c);
    struct copy_node *n = copy_node_find(m->of, m->node);

    if (!c) {
        if (m->fd >= 0)
            close(m->fd);
        took_less(fs, m->bytes);
        usage_drop(&m->of->users, m->uid, 1);
        if (req)
            fuse_reply_err(req, err ? fs_errno(err) : ENOMEM);
        return;
    }
    *c = (struct copy){.of = m->of, .fd = m->fd, .bytes = m->bytes, .uid = m->uid};
    if (n && !n->bytes) /* else it is opened again, through /proc, and may be open still */
        kernel_raise_size(fs, m->node, m->bytes, 0);
    if (n) {
        n->bytes = m->bytes;
        told_take(&m->of->told, proc_tgid(fuse_req_ctx(req)->pid), n->st_ino, m->bytes, &c->stops);
    }
    m->fi.fh = (uintptr_t)c;
    m->fi.direct_io = 1;
    if (!opened_reply_control(req, &m->fi))
        copy_free(fs, c);
}

/* Replies that the caller's copy is not whole. */
static void reply_outgrown(fuse_req_t req)
{
    control__failed(fs_of(req), fuse_req_ctx(req)->uid, "copy",
                    "the file has grown since the program asked for its size: try again, or copy it with cp first");
    fuse_reply_err(req, ESTALE);
}

void copy_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    const struct copy *c = (const struct copy *)(uintptr_t)fi->fh;

    (void)node;
    if (told_stopped(&c->stops))
        reply_outgrown(req);
    else
        fuse_reply_err(req, 0);
}

void copy_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    (void)node;
    copy_free(fs_of(req), (struct copy *)(uintptr_t)fi->fh);
    fuse_reply_err(req, 0);
}

/* ---- Reading ----
 *
 * What is in memory, as most of a new file is, the FUSE loop reads itself. For the rest a worker
 * waits for the disk. */

struct reading {
    int fd;
    off_t off;
    size_t size, len;
    char bytes[];
};

static int read_run(struct fs *fs, struct store_reader *reader, void *data)
{
    struct reading *r = data;

    (void)fs, (void)reader;
    while (r->len < r->size) {
        ssize_t n = pread(r->fd, r->bytes + r->len, r->size - r->len, r->off + (off_t)r->len);

        if (n < 0)
            return QE_IO;
        if (n == 0)
            break;
        r->len += (size_t)n;
    }
    return 0;
}

static void read_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct reading *r = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        fuse_reply_buf(req, r->bytes, r->len);
    if (r->fd >= 0)
        close(r->fd);
    free(r);
}

static void read_bytes(fuse_req_t req, const struct copy *c, size_t size, off_t off)
{
    struct reading *r = malloc(sizeof *r + size);
    ssize_t n;

    if (!r) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    *r = (struct reading){.fd = -1, .off = off, .size = size};
    n = preadv2(c->fd, &(struct iovec){r->bytes, size}, 1, off, RWF_NOWAIT);
    if (n == (ssize_t)size || (n >= 0 && off + n >= c->bytes)) {
        r->len = (size_t)n;
        read_settle(fs_of(req), req, 0, 0, 0, r);
        return;
    }
    r->fd = fcntl(c->fd, F_DUPFD_CLOEXEC, 0); /* the copy may be closed meanwhile */
    if (r->fd < 0)
        read_settle(fs_of(req), req, QE_NOMEM, 0, 0, r);
    else
        work_start(fs_of(req), read_run, req, read_settle, r);
}

void copy_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi)
{
    struct copy *c = (struct copy *)(uintptr_t)fi->fh;
    size_t len;

    (void)node;
    if (kernel_reads_page(fi) && told_too_little(&c->stops)) {
        fuse_reply_err(req, EINVAL);
        return;
    }
    len = told_read(&c->stops, off, size);
    if (len || !size)
        read_bytes(req, c, len, off);
    else
        reply_outgrown(req);
}
