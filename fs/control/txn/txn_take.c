/* Stages the entries of an archive in tree/ of a transaction, as if its writer had made them there.
 *
 * What is there already is kept where it fits: a file keeps its version if the content is the same,
 * and else its inode unless programs may map it (may_be_mapped); a directory keeps its entries and
 * its time. Nothing else is removed.
 *
 * The kernel does not see the names in an archive, so permissions are checked here. */
#include "fs/control/txn/txn_take.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/file/program.h"
#include "fs/tree/tree.h"

struct item { /* an entry of the archive */
    struct unpack_record r;
    char *path;            /* from the root; owned */
    struct store_bytes target, xattrs;
};

struct made_dir { /* its mode and time are set at the end: what is in it changes the one, and may need another */
    uint64_t ino;
    struct unpack_record r;
};

/* ---- Directories on the way ---- */

/* Whether the caller may do `want` to an inode, which is recorded as read. */
static int may(struct txn_take *k, struct txn *t, uint64_t ino, unsigned want)
{
    struct store_attr a;
    int err = txn_attr(t, ino, &a);

    return err ? err : perm_allows(k->who, a.mode, a.uid, a.gid, want) ? 0 : QE_ACCES;
}

static bool is_fresh(struct txn *t, uint64_t ino)
{
    const struct txn_node *n = txn_node_find(t, ino);

    return n && n->fresh;
}

/* Makes an inode as the writer would: set_attrs gives it the owner that the archive names. */
static int make(struct txn_take *k, struct txn *t, uint64_t dir, const char *name, struct txn_make *m, uint64_t *ino)
{
    int err = replica_has_ino(t->fs->replica) ? may(k, t, dir, PERM_WRITE | PERM_SEARCH) : TAKE_WAIT;

    m->uid = k->who->uid;
    m->gid = k->who->gid;
    return err ? err : txn_make(t, dir, name, m, ino);
}

/* Finds the directory `path`; makes what is missing on the way, as tar(1) does. */
static int find_dir(struct txn_take *k, struct txn *t, char *path, uint64_t *out)
{
    char *rest = path, *name;
    uint64_t at = STORE_ROOT_INO;
    int err = 0;

    while (!err && (name = strsep(&rest, "/"))) {
        uint64_t ino = 0;

        err = may(k, t, at, PERM_SEARCH);
        if (!err)
            err = txn_lookup(t, at, name, &ino);
        if (err == QE_NOENT)
            err = make(k, t, at, name, &(struct txn_make){.kind = STORE_OP_MKDIR, .mode = 0755}, &ino);
        if (!err && store_ino_kind(ino) != STORE_DIR)
            err = QE_NOTDIR;
        at = ino;
    }
    *out = at;
    return err;
}

/* Finds the directory of an entry and the last name of its path. */
static int find_place(struct txn_take *k, struct txn *t, const struct item *i, uint64_t *dir, const char **name)
{
    const char *slash = strrchr(i->path, '/');
    const size_t len = slash ? (size_t)(slash - i->path) : 0;
    char *copy;
    int err;

    *name = slash ? slash + 1 : i->path;
    *dir = k->dir;
    if (k->dir && k->dir_path.len == len && (!len || !memcmp(k->dir_path.data, i->path, len)))
        return 0;
    copy = strndup(i->path, len);
    err = !copy ? QE_NOMEM : len ? find_dir(k, t, copy, dir) : 0;
    if (!err && !len)
        *dir = STORE_ROOT_INO;
    free(copy);
    if (!err)
        err = may(k, t, *dir, PERM_SEARCH);
    buf_clear(&k->dir_path);
    k->dir = !err && !buf_append(&k->dir_path, i->path, len) ? *dir : 0;
    return err;
}

/* ---- Entries ---- */

/* Whether the caller may set mode and times: of a file of another user these stay, as with cp(1). */
static bool owns(const struct txn_take *k, const struct store_attr *a)
{
    return k->who->uid == 0 || k->who->uid == a->uid;
}

/* What chmod(2) leaves of a mode. */
static uint32_t allowed_mode(const struct txn_take *k, uint32_t mode, uint32_t gid)
{
    return k->who->uid == 0 || perm_in_group(k->who, gid) ? mode & 07777 : mode & 07777 & ~(uint32_t)S_ISGID;
}

/* Sets what differs of mode and owner, and the time if `mtime`. */
static int set_attrs(struct txn_take *k, struct txn *t, uint64_t ino, const struct unpack_record *r, bool mtime)
{
    const bool root = k->who->uid == 0, link = store_ino_kind(ino) == STORE_SYMLINK;
    struct store_op set = {.kind = STORE_OP_SETATTR, .ino = ino, .uid = r->uid, .gid = r->gid, .mtime_ns = r->mtime_ns};
    struct store_attr a;
    int err = txn_attr_unread(t, ino, &a);

    if (err || !owns(k, &a))
        return err;
    set.mode = allowed_mode(k, r->mode, a.gid);
    set.valid = (!link && (a.mode & 07777) != set.mode ? STORE_ATTR_MODE : 0) | (root && a.uid != r->uid ? STORE_ATTR_UID : 0) |
                (root && a.gid != r->gid ? STORE_ATTR_GID : 0) | (mtime && a.mtime_ns != r->mtime_ns ? STORE_ATTR_MTIME : 0);
    return set.valid ? txn_setattr(t, &set) : 0;
}

static int set_xattr(struct txn_take *k, struct txn *t, uint64_t ino, const char *name, const struct store_bytes *value)
{
    struct buf old = {0};
    int err = txn_getxattr(t, ino, name, &old);
    const bool same = !err && old.len == value->len && (!old.len || !memcmp(old.data, value->data, old.len));

    buf_fini(&old);
    if (same)
        return 0;
    err = is_fresh(t, ino) ? 0 : may(k, t, ino, PERM_WRITE);
    return err ? err : txn_setxattr(t, ino, name, value, 0);
}

/* Other attributes than user.* are left out: there are none here. */
static int set_xattrs(struct txn_take *k, struct txn *t, uint64_t ino, const struct item *i)
{
    const uint8_t *at = i->xattrs.data, *end = at + i->xattrs.len;
    int err = 0;

    for (uint32_t n = 0; !err && n < i->r.n_xattrs; n++) {
        struct store_bytes value;
        uint32_t lens[2];
        char name[STORE_NAME_MAX + 1];

        if ((size_t)(end - at) < sizeof lens)
            return QE_IO;
        memcpy(lens, at, sizeof lens);
        at += sizeof lens;
        if (lens[0] > (size_t)(end - at) || lens[1] > (size_t)(end - at) - lens[0])
            return QE_IO;
        if (lens[0] >= sizeof name)
            return QE_RANGE;
        memcpy(name, at, lens[0]);
        name[lens[0]] = 0;
        value = (struct store_bytes){at + lens[0], lens[1]};
        at += lens[0] + lens[1];
        if (xattrs_check(name) == 0)
            err = set_xattr(k, t, ino, name, &value);
    }
    return err;
}

static int take_dir(struct txn_take *k, struct txn *t, const struct item *i, uint64_t parent, const char *name)
{
    struct txn_make m = {.kind = STORE_OP_MKDIR, .mode = i->r.mode & 07777};
    struct made_dir d = {.r = i->r};
    int err = txn_lookup(t, parent, name, &d.ino);

    if (err == QE_NOENT) {
        m.mode |= 0700; /* until the end: what is in it is still to come */
        err = make(k, t, parent, name, &m, &d.ino);
    } else if (!err && store_ino_kind(d.ino) != STORE_DIR) {
        err = QE_EXIST;
    }
    if (!err)
        err = set_xattrs(k, t, d.ino, i);
    return err ? err : buf_append(&k->dirs, &d, sizeof d);
}

/* Removes what cannot be changed and is to be replaced. */
static int make_way(struct txn_take *k, struct txn *t, uint64_t parent, const char *name, uint64_t ino)
{
    struct store_attr dir, a;
    int err = txn_attr(t, parent, &dir);

    if (!err)
        err = txn_attr(t, ino, &a);
    if (!err)
        err = replica_has_ino(t->fs->replica) ? perm_to_remove(k->who, &dir, &a) : TAKE_WAIT;
    return err ? err : txn_remove(t, parent, name, false);
}

/* A symbolic link that is there with the same target stays, another one is replaced. */
static int take_symlink(struct txn_take *k, struct txn *t, const struct item *i, uint64_t parent, const char *name)
{
    struct txn_make m = {.kind = STORE_OP_SYMLINK, .mode = 0777};
    char *target = strndup(i->target.data, i->target.len);
    struct buf old = {0};
    uint64_t ino = 0;
    int err = txn_lookup(t, parent, name, &ino);
    bool same = false;

    if (!err && store_ino_kind(ino) != STORE_SYMLINK)
        err = QE_EXIST;
    else if (!err)
        err = txn_content(t, ino, &old);
    if (!err)
        same = old.len == i->target.len && !memcmp(old.data, i->target.data, old.len);
    if (!err && !same)
        err = make_way(k, t, parent, name, ino);
    if ((!err && !same) || err == QE_NOENT) {
        m.target = target;
        err = !target ? QE_NOMEM : i->target.len > STORE_TARGET_MAX ? QE_NAMETOOLONG : make(k, t, parent, name, &m, &ino);
    }
    if (!err)
        err = set_attrs(k, t, ino, &i->r, is_fresh(t, ino));
    buf_fini(&old);
    free(target);
    return err;
}

/* Whether programs are likely to map a content, or to keep places in it: an executable, a library,
 * a jar, binary data of more than a page. A new content in the same inode would crash them. Other
 * files keep their inode, so that a bind mount of the file shows the new content. */
static bool may_be_mapped(const struct buf *content)
{
    enum { PAGE_BYTES = 4096 };

    if (program_is_elf(content) || (content->len >= 4 && !memcmp(content->data, "PK\3\4", 4)))
        return true;
    return content->len > PAGE_BYTES && memchr(content->data, 0, content->len);
}

/* Compares a file with the content that has come. `anew`: it had better be replaced. */
static int compare(struct txn_take *k, struct txn *t, uint64_t ino, bool *same, bool *anew)
{
    struct store_attr a;
    struct buf old = {0};
    int err = txn_attr(t, ino, &a);

    *same = *anew = false;
    if (err || !perm_allows(k->who, a.mode, a.uid, a.gid, PERM_READ))
        return err;
    err = txn_content(t, ino, &old);
    *same = !err && old.len == k->content.len && (!old.len || !memcmp(old.data, k->content.data, old.len));
    *anew = !err && owns(k, &a) && !a.lease && may_be_mapped(&old); /* a new file would have neither that owner nor the lease */
    buf_fini(&old);
    return err;
}

/* Gives a file that is there the new content. With the same one it stays as it is: nobody is told
 * of a change. QE_NOENT: it was removed, and is to be made anew. */
static int replace_content(struct txn_take *k, struct txn *t, uint64_t parent, const char *name, uint64_t ino, bool *changed)
{
    const bool kills_priv = k->who->uid != 0;
    bool same = false, anew = false;
    int err = store_ino_kind(ino) == STORE_FILE ? compare(k, t, ino, &same, &anew) : QE_EXIST;
    int refused;

    *changed = !err && !same;
    if (err || same)
        return err;
    refused = may(k, t, ino, PERM_WRITE);
    if (anew || refused == QE_ACCES) { /* rsync(1) replaces files, too */
        err = make_way(k, t, parent, name, ino);
        if (refused || (err != QE_ACCES && err != QE_PERM))
            return err ? err : QE_NOENT;
    }
    err = refused ? refused : txn_truncate(t, ino, 0, kills_priv);
    if (!err && k->content.len)
        err = txn_write(t, ino, k->content.data, k->content.len, 0, false, kills_priv);
    return err;
}

/* The whole content has come. */
static int take_file(struct txn_take *k, struct txn *t, const struct item *i)
{
    struct txn_make m = {.kind = STORE_OP_CREATE, .mode = i->r.mode & 07777};
    const char *name;
    uint64_t parent, ino;
    bool changed = true;
    int err = find_place(k, t, i, &parent, &name);

    if (!err)
        err = buf_resize(&k->content, (size_t)i->r.size); /* it may end with a hole */
    if (!err)
        err = txn_lookup(t, parent, name, &ino);
    if (!err)
        err = replace_content(k, t, parent, name, ino, &changed);
    if (err == QE_NOENT) {
        err = make(k, t, parent, name, &m, &ino);
        if (!err && k->content.len)
            err = txn_write(t, ino, k->content.data, k->content.len, 0, false, false);
    }
    if (!err)
        err = set_attrs(k, t, ino, &i->r, changed);
    return err ? err : set_xattrs(k, t, ino, i);
}

static int take_entry(struct txn_take *k, struct txn *t, const struct item *i)
{
    struct store_glance g;
    const char *name;
    uint64_t parent;
    int err;

    switch (i->r.mode & S_IFMT) {
    case S_IFREG:
        replica_glance(t->fs->replica, &g);
        return i->r.size > g.max_value ? QE_FBIG : 0; /* take_file does the rest */
    case S_IFDIR:
        err = find_place(k, t, i, &parent, &name);
        return err ? err : take_dir(k, t, i, parent, name);
    case S_IFLNK:
        err = find_place(k, t, i, &parent, &name);
        return err ? err : take_symlink(k, t, i, parent, name);
    default:
        return QE_PERM;
    }
}

/* ---- Records ---- */

/* The path of an entry, from the root of the tree: without "./" and doubled slashes. QE_INVAL: it
 * leads out of the tree. */
static int clean_path(const uint8_t *bytes, size_t len, char **out)
{
    char *copy = strndup((const char *)bytes, len), *rest = copy, *name;
    char *path = malloc(len + 1);
    size_t n = 0;
    int err = copy && path ? *copy == '/' ? QE_INVAL : 0 : QE_NOMEM;

    while (!err && (name = strsep(&rest, "/"))) {
        if (!strcmp(name, ".."))
            err = QE_INVAL;
        if (!*name || !strcmp(name, ".") || err)
            continue;
        if (n)
            path[n++] = '/';
        memcpy(path + n, name, strlen(name));
        n += strlen(name);
    }
    free(copy);
    if (err) {
        free(path);
        return err;
    }
    path[n] = 0;
    *out = path;
    return 0;
}

_Static_assert(TXN_OPS_MAX == 16384 && TXN_BYTES_MAX == 64 << 20, "explain says so");

static int explain(const struct item *i, int err, struct buf *why)
{
    const char *reason = qfs_strerror(err);

    if (!err || err == TAKE_WAIT)
        return err;
    if (i->r.mode == 0)
        reason = "a hard link, which quorumfs does not have: tar c --hard-dereference makes files of them";
    else if (err == QE_PERM && !S_ISREG(i->r.mode) && !S_ISDIR(i->r.mode) && !S_ISLNK(i->r.mode))
        reason = "neither a file, a directory nor a symbolic link";
    else if (err == QE_EXIST)
        reason = "there is something of another kind with that name";
    else if (err == QE_2BIG)
        reason = "more than a transaction may have, which is 16384 changes and 64 MiB";
    (void)buf_printf(why, "\"%s\": %s", i->path, reason);
    return err;
}

/* Takes an entry, or, if `done`, a file whose content has come. `bytes` follow the record. */
static int take_item(struct txn_take *k, struct txn *t, const struct unpack_record *r, const uint8_t *bytes, bool done, struct buf *why)
{
    struct item i = {.r = *r, .target = {bytes + r->path_len, r->target_len}};
    int err;

    if ((uint64_t)r->path_len + r->target_len > r->len)
        return QE_IO;
    i.xattrs = (struct store_bytes){bytes + r->path_len + r->target_len, r->len - r->path_len - r->target_len};
    err = clean_path(bytes, r->path_len, &i.path);
    if (err) {
        (void)buf_printf(why, "\"%.*s\" leads out of the tree", (int)r->path_len, (const char *)bytes);
        return err;
    }
    if (*i.path) /* else it is "./", the root: what is unpacked does not change that */
        err = explain(&i, done ? take_file(k, t, &i) : take_entry(k, t, &i), why);
    free(i.path);
    return err;
}

static int take_data(struct txn_take *k, const struct unpack_record *r, const uint8_t *bytes)
{
    struct unpack_record file;

    if (!k->header.len) /* of a directory: GNU tar's incremental archives list its names */
        return 0;
    memcpy(&file, k->header.data, sizeof file);
    if (r->size < 0 || r->size > file.size || (int64_t)r->len > file.size - r->size)
        return QE_IO;
    return buf_write_at(&k->content, (size_t)r->size, bytes, r->len);
}

/* Sets what had to wait for the end. */
static int take_end(struct txn_take *k, struct txn *t)
{
    int err = 0;

    for (size_t at = 0; !err && at < k->dirs.len; at += sizeof(struct made_dir)) {
        struct made_dir d;
        struct store_attr a;

        memcpy(&d, k->dirs.data + at, sizeof d);
        err = txn_attr_unread(t, d.ino, &a);
        if (!err && a.nlink)
            err = set_attrs(k, t, d.ino, &d.r, is_fresh(t, d.ino));
    }
    return err;
}

int txn_take(struct txn_take *k, struct txn *t, const struct unpack_record *r, const uint8_t *bytes, struct buf *why)
{
    struct unpack_record file;
    int err;

    switch ((enum unpack_kind)r->kind) {
    case UNPACK_ENTRY:
        buf_clear(&k->header);
        buf_clear(&k->content);
        err = take_item(k, t, r, bytes, false, why);
        if (err || !S_ISREG(r->mode))
            return err;
        err = buf_append(&k->header, r, sizeof *r);
        return err ? err : buf_append(&k->header, bytes, r->len);
    case UNPACK_DATA:
        return take_data(k, r, bytes);
    case UNPACK_DONE:
        if (!k->header.len)
            return 0;
        memcpy(&file, k->header.data, sizeof file);
        err = take_item(k, t, &file, k->header.data + sizeof file, true, why);
        if (!err)
            buf_clear(&k->header);
        return err;
    case UNPACK_END:
        err = take_end(k, t);
        if (err)
            (void)buf_printf(why, "the directories cannot get their modes and times: %s", qfs_strerror(err));
        return err;
    case UNPACK_MORE:
    case UNPACK_FAILED:
        break;
    }
    return 0;
}

void txn_take_fini(struct txn_take *k)
{
    buf_fini(&k->header);
    buf_fini(&k->content);
    buf_fini(&k->dir_path);
    buf_fini(&k->dirs);
}
