/* The directory leases/NAME/keys: the files that are attached to a lease, at the same paths as in
 * the tree. Other files are not found here, but creating one here attaches it. If the tree does not
 * have it, it is made there, attached, in one revision.
 *
 * Directories are those of the tree, with their owner and mode. They list only names that lead to
 * attached files (leases_tree.c).
 *
 * Files are those of the tree as well. The kernel has a node of its own for them, whose struct
 * inode (fs/mount/file/inode.h) has the file's inode number in the store, and the lease. So opening,
 * writing and committing are done by the same code as in the live tree, and the commit attaches the
 * file. Unlike there, it does not pass over a file that was deleted (fs/mount/file/key_name.h).
 *
 * The kernel checks permissions, as in the tree. Besides, only the owner of the lease and root may
 * attach files. Programs that watch the tree with inotify are told of changes made here as if
 * another member had made them. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/commit/close.h"
#include "fs/mount/commit/commit.h"
#include "fs/mount/control/lease/leases.h"
#include "fs/mount/control/listing.h"
#include "fs/mount/control/state.h"
#include "fs/mount/file/key_name.h"
#include "fs/mount/file/noted.h"
#include "fs/mount/fresh/gate.h"
#include "fs/mount/host/opened.h"
#include "fs/mount/host/perm.h"
#include "fs/mount/host/view.h"
#include "fs/mount/tree/splice.h"
#include "fs/mount/tree/tree.h"
#include "fs/mount/wait/numbers.h"
#include "fs/mount/wait/pending.h"

struct keys_key { /* what a node stands for */
    uint64_t lease;
    uint64_t ino; /* the inode in the store; of a file in the making: the one that it will get */
};

static bool is_file(const struct keys_key *key)
{
    return store_ino_kind(key->ino) == STORE_FILE;
}

static bool key_of(const struct fs *fs, fuse_ino_t node, struct keys_key *out)
{
    const struct view_node *n = nodes_find(&fs->control->lease_keys, node);

    if (n)
        memcpy(out, n->key, sizeof *out);
    return n != NULL;
}

fuse_ino_t leases__key_node(uint64_t lease, uint64_t ino)
{
    const struct keys_key key = {lease, ino};

    return fs_node(FS_VIEW_LEASE_KEYS, nodes_number(&key, sizeof key));
}

fuse_ino_t leases__keys_node(uint64_t id)
{
    return leases__key_node(id, STORE_ROOT_INO);
}

/* ---- Nodes ---- */

/* Finds or makes the inode of a file's node. */
static struct inode *inode_for(struct fs *fs, fuse_ino_t node, const struct keys_key *key)
{
    struct inode *in = inode_add(fs, node);

    if (in && !in->lease) { /* new; the `ino` of an older one may have changed since (creation.h) */
        in->lease = key->lease;
        in->ino = key->ino;
    }
    return in;
}

static void forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup)
{
    nodes_forget(&fs->control->lease_keys, node, nlookup);
    inode_forget(fs, node, nlookup);
}

/* The kernel's lookup count is not known. One is enough, since the kernel forgets an open file only after its close. */
struct inode *leases_revive_key(struct fs *fs, fuse_ino_t node, uint64_t lease, uint64_t ino)
{
    const struct keys_key key = {lease, ino};
    struct view_node *n = node == leases__key_node(lease, ino) ? nodes_for(&fs->control->lease_keys, &key, sizeof key) : NULL;
    struct inode *in = inode_for(fs, node, &key);

    if (n && in)
        n->nlookup = in->nlookup = 1;
    return in;
}

/* Fills in the entry for a reply, and counts the lookup. st_ino of a file is the same as in the
 * tree, since it is the same file. A directory has a number of its own: else programs that walk the
 * whole tree would take it for a loop. */
static int make_entry(struct fs *fs, uint64_t lease, const struct store_attr *attr, struct fuse_entry_param *e)
{
    const struct keys_key key = {lease, attr->ino};
    struct view_node *n = nodes_for(&fs->control->lease_keys, &key, sizeof key);
    struct inode *in = NULL;

    memset(e, 0, sizeof *e);
    if (!n)
        return QE_NOMEM;
    n->nlookup++;
    e->ino = fs_node(FS_VIEW_LEASE_KEYS, n->number);
    if (is_file(&key) && !(in = inode_for(fs, e->ino, &key))) {
        nodes_forget(&fs->control->lease_keys, e->ino, 1);
        return QE_NOMEM;
    }
    if (in)
        inode_remember(in);
    view_stat(attr, in ? attr->ino : e->ino, &e->attr);
    e->attr_timeout = in ? 0 : LEASES_DIR_ATTR_S;
    return 0;
}

static void reply_entry(fuse_req_t req, uint64_t lease, const struct store_attr *attr)
{
    struct fuse_entry_param e;
    int err = make_entry(fs_of(req), lease, attr, &e);

    if (err)
        fuse_reply_err(req, fs_errno(err));
    else if (fuse_reply_entry(req, &e) == -ENOENT)
        forget(fs_of(req), e.ino, 1);
}

void leases__reply_keys(fuse_req_t req, uint64_t id)
{
    struct store_attr attr;
    int err = store_getattr(fs_of(req)->reader, STORE_HEAD, STORE_ROOT_INO, &attr);

    if (err)
        fuse_reply_err(req, fs_errno(err));
    else
        reply_entry(req, id, &attr);
}

/* ---- Names ---- */

/* Looks up a name in a directory: 0: it is a directory or an attached file; QE_NOENT: it is
 * neither; other QE_*. */
static int look(struct fs *fs, const struct keys_key *dir, const char *name, struct store_attr *attr)
{
    int err = strlen(name) > STORE_NAME_MAX ? QE_NAMETOOLONG : store_lookup(fs->reader, STORE_HEAD, dir->ino, name, strlen(name), attr);

    if (!err && !S_ISDIR(attr->mode) && (!S_ISREG(attr->mode) || attr->lease != dir->lease))
        return QE_NOENT;
    return err;
}

/* The file in the making of that name, if the caller's session made it (creation.h). NULL: none. */
static struct creation *pending_of(fuse_req_t req, const struct keys_key *dir, const char *name)
{
    return creation_find(fs_of(req), dir->lease, dir->ino, name, fuse_req_ctx(req)->pid);
}

static void lookup_now(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct fs *fs = fs_of(req);
    struct keys_key dir;
    struct store_attr attr;
    struct creation *c;
    int err = key_of(fs, parent, &dir) ? look(fs, &dir, name, &attr) : QE_STALE;

    if (err == QE_NOENT && (c = pending_of(req, &dir, name)))
        err = attr_of(fs, c->in->node, fuse_req_ctx(req)->pid, &attr);
    if (err)
        fuse_reply_err(req, fs_errno(err));
    else
        reply_entry(req, dir.lease, &attr);
}

/* If the name is not found, another member may have made it, so the newest state is asked for. */
static void keys_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct keys_key dir;
    struct store_attr attr;

    if (key_of(fs_of(req), parent, &dir) && look(fs_of(req), &dir, name, &attr) == QE_NOENT && !pending_of(req, &dir, name))
        leases__newest(req, parent, name, lookup_now);
    else
        lookup_now(req, parent, name);
}

static void keys_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup)
{
    forget(fs, node, nlookup);
}

static void keys_getattr(fuse_req_t req, fuse_ino_t node)
{
    struct keys_key key;
    struct store_attr attr;
    struct stat st;
    int err = key_of(fs_of(req), node, &key) ? attr_told(fs_of(req), is_file(&key) ? node : key.ino, fuse_req_ctx(req)->pid, NULL, &attr) : QE_STALE;

    if (err) {
        fuse_reply_err(req, err == QE_NOENT ? ESTALE : fs_errno(err));
        return;
    }
    view_stat(&attr, is_file(&key) ? attr.ino : node, &st);
    fuse_reply_attr(req, &st, is_file(&key) ? 0 : LEASES_DIR_ATTR_S);
}

static void keys_setattr(fuse_req_t req, fuse_ino_t node, struct stat *attr, int valid, struct fuse_file_info *fi)
{
    struct keys_key key;

    if (!key_of(fs_of(req), node, &key) || !is_file(&key))
        fuse_reply_err(req, EPERM);
    else
        attr_set(req, node, attr, valid, fi);
}

/* Whether the caller may attach files: 0; QE_STALE: the lease has ended; QE_PERM. */
static int check_lease(fuse_req_t req, uint64_t id)
{
    struct store_lease l;
    int err = leases__by_id(fs_of(req), id, &l);

    return err ? err : leases__is_owner(req, &l) ? 0 : QE_PERM;
}

/* ---- Opening ---- */

/* Whether the file is still attached and, for writing, whether the caller may attach files. */
static int open_check(fuse_req_t req, const struct inode *in, const struct fuse_file_info *fi)
{
    struct store_attr attr;
    int err = 0;

    if (!creation_is_private(fs_of(req), in)) {
        err = store_getattr(fs_of(req)->reader, STORE_HEAD, in->ino, &attr);
        if (err == QE_NOENT || (!err && attr.lease != in->lease))
            return QE_STALE; /* the kernel looks the path up again */
    }
    if (!err && ((fi->flags & O_ACCMODE) != O_RDONLY || fi->flags & O_TRUNC))
        err = check_lease(req, in->lease);
    return err;
}

static void open_now(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct inode *in = inode_find(fs_of(req), node);
    int err;

    store_snapshot_begin(fs_of(req)->reader);
    err = in && in->lease ? open_check(req, in, fi) : QE_STALE;
    if (err)
        fuse_reply_err(req, fs_errno(err));
    else
        file_open(req, node, fi);
}

static void keys_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    gate_control_open(req, node, fi, open_now);
}

static void reply_create(fuse_req_t req, uint64_t lease, const struct store_attr *attr, const char *name, struct handle *h, struct fuse_file_info *fi)
{
    struct fs *fs = fs_of(req);
    struct fuse_entry_param e;
    int err;

    file_info(h, fi);
    err = key_name_open(h, req, attr->parent, name);
    if (!err)
        err = make_entry(fs, lease, attr, &e);
    if (err) {
        file_drop(h);
        fuse_reply_err(req, fs_errno(err));
    } else if (!opened_reply(req, &e, fi, noted_file_begin)) {
        file_drop(h);
        forget(fs, e.ino, 1);
    }
}

/* Opens a file that the tree has. If the file is not attached yet, closing it attaches it, even if
 * nothing was written. `mine`: this request has made the file. */
static void create_existing(fuse_req_t req, uint64_t lease, const struct store_attr *attr, const char *name, struct fuse_file_info *fi, bool mine)
{
    const struct keys_key key = {lease, attr->ino};
    struct fs *fs = fs_of(req);
    struct view_node *n = nodes_for(&fs->control->lease_keys, &key, sizeof key);
    fuse_ino_t node = n ? fs_node(FS_VIEW_LEASE_KEYS, n->number) : 0;
    struct inode *in = n ? inode_for(fs, node, &key) : NULL;
    struct handle *h;
    int err = in ? file_open_handle(fs, in, fi->flags, fuse_req_ctx(req), mine, &h) : QE_NOMEM;

    if (!err && attr->lease != lease) {
        file_make_writer(h, fuse_req_ctx(req));
        draft_make_due(h);
    }
    if (err)
        fuse_reply_err(req, fs_errno(mine ? QE_TIMEDOUT : err));
    else
        reply_create(req, lease, attr, name, h, fi);
    nodes_forget(&fs->control->lease_keys, node, 0); /* frees it if the kernel does not know it */
}

/* cp and mv do not find a file that is not attached yet. So they create it with O_EXCL. */
static void refuse_create(fuse_req_t req, int err)
{
    if (err == QE_EXIST)
        control__failed(fs_of(req), fuse_req_ctx(req)->uid, "leases",
                        "the key exists already, and cp and mv do not replace a key outside the lease: use cat FILE > keys/PATH");
    fuse_reply_err(req, fs_errno(err));
}

/* A create with O_EXCL. The cluster has to decide who gets the name, so the file is made and
 * attached at once. */
struct exclusive {
    uint64_t lease;
    struct fuse_file_info fi;
};

static void exclusive_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct exclusive *x = data;
    struct store_attr attr;

    (void)rev;
    if (req && !err && store_getattr(fs->reader, STORE_HEAD, ino, &attr))
        err = QE_TIMEDOUT; /* it was removed again: ETIMEDOUT says that it may have been made */
    if (req && err)
        refuse_create(req, err);
    else if (req)
        create_existing(req, x->lease, &attr, NULL, &x->fi, true);
    free(x);
}

static void create_exclusive(fuse_req_t req, uint64_t lease, const struct store_op *op, const struct fuse_file_info *fi)
{
    struct store_op ops[2] = {*op, {.kind = STORE_OP_SETATTR, .ino = op->new_ino, .valid = STORE_ATTR_LEASE, .lease = lease}};
    struct store_command cmd = {.ops = ops, .n_ops = 2};
    struct exclusive *x = malloc(sizeof *x);

    assert(op->new_ino);
    if (!x) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    *x = (struct exclusive){lease, *fi};
    x->fi.flags &= ~O_TRUNC;
    pending_submit(fs_of(req), &cmd, &(struct pending_call){.req = req, .settle = exclusive_settle, .data = x, .news = PENDING_INJECTED});
}

/* A create without O_EXCL of a file that does not exist: it is a file in the making (creation.h)
 * until its first commit. */
static void create_pending(fuse_req_t req, uint64_t lease, const struct store_op *op, const char *name, struct fuse_file_info *fi)
{
    const struct keys_key key = {lease, op->new_ino};
    struct fs *fs = fs_of(req);
    struct view_node *n = nodes_for(&fs->control->lease_keys, &key, sizeof key);
    fuse_ino_t node = n ? fs_node(FS_VIEW_LEASE_KEYS, n->number) : 0;
    struct inode *in = n ? inode_for(fs, node, &key) : NULL;
    struct store_attr attr;
    struct handle *h;
    int err = in ? file_create_pending(req, in, op, name, fi->flags, &h) : QE_NOMEM;

    if (err) {
        fuse_reply_err(req, fs_errno(err));
    } else {
        creation_attr(in->creation, 0, &attr);
        reply_create(req, lease, &attr, name, h, fi);
    }
    nodes_forget(&fs->control->lease_keys, node, 0); /* frees it if the kernel does not know it */
}

/* Whether the caller may attach a file of this directory. 0 or QE_*. */
static int may_attach(fuse_req_t req, const struct keys_key *dir, const struct store_attr *file)
{
    struct store_attr a;
    int err = store_getattr(fs_of(req)->reader, STORE_HEAD, dir->ino, &a);

    return err == QE_NOENT ? QE_STALE : err ? err : attach_allowed(req, &a, file);
}

/* Looks up the name of a CREATE in the tree. 0: a file that the caller may open and attach;
 * QE_NOENT: the name is free; other QE_*: the request fails. */
static int create_look(fuse_req_t req, const struct keys_key *dir, const char *name, int flags, struct store_attr *attr)
{
    struct perm who;
    unsigned want = PERM_WRITE | ((flags & O_ACCMODE) == O_WRONLY ? 0 : PERM_READ);
    int err = store_lookup(fs_of(req)->reader, STORE_HEAD, dir->ino, name, strlen(name), attr);

    if (err)
        return err;
    if (S_ISDIR(attr->mode))
        return QE_ISDIR;
    if (S_ISLNK(attr->mode))
        return QE_LOOP;
    if (flags & O_EXCL)
        return QE_EXIST;
    if (attr->lease != dir->lease && (err = may_attach(req, dir, attr)))
        return err;
    err = perm_of(req, &who); /* for a CREATE the kernel has checked the directory only */
    if (!err && !perm_allows(&who, attr->mode, attr->uid, attr->gid, want))
        err = QE_ACCES;
    perm_fini(&who);
    return err;
}

static void keys_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi);

static void keys_create_again(fuse_req_t req, const struct making *m)
{
    struct fuse_file_info fi = m->fi;

    keys_create(req, m->parent, m->name, m->mode, &fi);
}

static void keys_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi)
{
    struct fs *fs = fs_of(req);
    struct store_op op = {.kind = STORE_OP_CREATE, .name = {name, strlen(name)}, .mode = mode & 07777};
    struct keys_key dir = {0};
    struct store_attr attr;
    struct creation *c;
    int err = key_of(fs, parent, &dir) ? check_lease(req, dir.lease) : QE_STALE;

    store_snapshot_begin(fs->reader);
    if (!err)
        err = file_create_check(fs, fuse_req_ctx(req), dir.ino, name);
    if (!err && !(err = create_look(req, &dir, name, fi->flags, &attr))) {
        create_existing(req, dir.lease, &attr, name, fi, false);
        return;
    }
    if (err == QE_NOENT && (c = pending_of(req, &dir, name)) && !(fi->flags & O_EXCL)) {
        err = attr_of(fs, c->in->node, fuse_req_ctx(req)->pid, &attr);
        attr.lease = dir.lease;
        if (!err) {
            create_existing(req, dir.lease, &attr, name, fi, false);
            return;
        }
    }
    op.parent = dir.ino;
    if (err == QE_NOENT)
        err = name_owner(fs, fuse_req_ctx(req), op.parent, &op);
    if (!err && numbers_wait(req, &(struct making){.handle = keys_create_again, .parent = parent, .name = name, .mode = mode, .fi = *fi}))
        return;
    if (!err && !(op.new_ino = replica_new_ino(fs->replica, STORE_FILE)))
        err = QE_TIMEDOUT;
    if (err)
        refuse_create(req, err);
    else if (fi->flags & O_EXCL)
        create_exclusive(req, dir.lease, &op, fi);
    else
        create_pending(req, dir.lease, &op, name, fi);
}

/* ---- Open files: those of the live tree ---- */

static struct handle *handle_of(const struct fuse_file_info *fi)
{
    return (struct handle *)(uintptr_t)fi->fh;
}

/* Fails at once if the lease has ended, or the content that is being changed is gone. The commit would
 * fail as well, but shells ignore errors of close(2). */
static void keys_write(fuse_req_t req, fuse_ino_t node, const char *data, size_t size, off_t off, struct fuse_file_info *fi)
{
    struct handle *h = handle_of(fi);
    struct store_lease l;
    int err = leases__by_id(fs_of(req), h->in->lease, &l);

    assert(h->in->lease);
    if (!err && !draft_is_new_content(&h->draft) && key_name_is_deleted(h))
        err = QE_STALE;
    if (err) {
        draft_write_failed(h, err);
        fuse_reply_err(req, fs_errno(err));
    } else {
        file_write(req, node, data, size, off, fi);
    }
}

static void keys_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    (void)node;
    close_flush(req, handle_of(fi), fi->lock_owner);
}

static void keys_fsync(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    (void)node;
    commit_fsync(req, handle_of(fi));
}

static void keys_getxattr(fuse_req_t req, fuse_ino_t node, const char *name, size_t size)
{
    if (inode_find(fs_of(req), node))
        xattrs_get(req, node, name, size);
    else
        fuse_reply_err(req, ENODATA);
}

static void keys_setxattr(fuse_req_t req, fuse_ino_t node, const char *name, const char *value, size_t size, int flags)
{
    if (inode_find(fs_of(req), node))
        xattrs_set(req, node, name, value, size, flags);
    else
        fuse_reply_err(req, EPERM);
}

static void keys_removexattr(fuse_req_t req, fuse_ino_t node, const char *name)
{
    if (inode_find(fs_of(req), node))
        xattrs_remove(req, node, name);
    else
        fuse_reply_err(req, EPERM);
}

static void keys_listxattr(fuse_req_t req, fuse_ino_t node, size_t size)
{
    const struct buf none = {0};

    if (inode_find(fs_of(req), node))
        xattrs_list(req, node, size);
    else
        xattrs_reply(req, &none, size, 0);
}

/* ---- Directories ---- */

static void opendir_now(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct keys_key key;
    struct store_lease l;
    int err = key_of(fs_of(req), node, &key) ? leases__by_id(fs_of(req), key.lease, &l) : QE_STALE;

    if (err)
        fuse_reply_err(req, fs_errno(err));
    else
        leases__open_tree(req, key.lease, key.ino, node, fi);
}

static void keys_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    gate_control_open(req, node, fi, opendir_now);
}

const struct control_view control__lease_keys_view = {
    .refusal = EPERM,
    .lookup = keys_lookup,
    .forget = keys_forget,
    .getattr = keys_getattr,
    .setattr = keys_setattr,
    .open = keys_open,
    .read = splice_read_pages,
    .write = keys_write,
    .flush = keys_flush,
    .fsync = keys_fsync,
    .release = file_release,
    .opendir = keys_opendir,
    .readdir = listing_readdir,
    .releasedir = opened_dir_release,
    .getxattr = keys_getxattr,
    .listxattr = keys_listxattr,
    .setxattr = keys_setxattr,
    .removexattr = keys_removexattr,
    .create = keys_create,
};
